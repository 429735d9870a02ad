/**
 * The part of `add.ts` that runs under one clock. It starts the broker, lets the releases write and export, and packs the
 * broker's folder again. Its argument is an `EraSetup`, and it prints the facts of each release as JSON.
 */
import { execFile } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { startCluster } from '../../../tools/brokers/cluster.js'
import { backupFile, coordinationTopicOf, type Era, type Facts, keepingBroker, nameOf, stores } from './frozen-data.js'
import type { WriterSetup } from './write/writer.js'

export interface EraSetup {
  readonly era: Era
  readonly releases: readonly Pick<WriterSetup, 'version' | 'folder'>[]
  /** The packed folder of the broker, if there is one yet. The backups are written beside it. */
  readonly archive: string
}

const run = promisify(execFile)
const { era, releases, archive }: EraSetup = JSON.parse(process.argv[2] ?? '')
const cluster = await startCluster({ ...keepingBroker, packedData: existsSync(archive) ? archive : undefined })

async function node(words: readonly string[], input = ''): Promise<string> {
  const running = run(process.execPath, ['--import', import.meta.resolve('./write/hide-host.js'), ...words], {
    timeout: 300_000,
  })
  running.child.stdin?.end(input)
  return (await running).stdout
}

function exportedFleets(version: string): readonly string[] {
  if (!stores(version, 'backups')) return []
  const [fleets, definition] =
    era === 'past' ? [['inboxes'], 'hooks'] : [['accounts-load', 'accounts-partition'], 'counters']
  const orders = era === 'past' && stores(version, 'innerCalls') ? ['orders'] : []
  return [...fleets, ...(stores(version, 'methods') ? [definition] : []), ...orders].map((stem) =>
    nameOf(version, era, stem),
  )
}

async function write({ version, folder }: EraSetup['releases'][number]): Promise<Facts> {
  const setup: WriterSetup = { version, folder, era, brokers: cluster.bootstrap }
  const facts = await node([fileURLToPath(new URL('write/main.js', import.meta.url)), JSON.stringify(setup)])
  const flags = ['--brokers', cluster.bootstrap.join(), '--topic', coordinationTopicOf(era), '--timeout-ms', '120000']
  const command = [join(folder, 'dist/cli/main.js'), 'fleet']
  for (const fleet of exportedFleets(version)) {
    const file = join(archive, '..', basename(backupFile(fleet)))
    writeFileSync(file, await node([...command, 'export', fleet, ...flags]))
    if (era === 'future') continue
    await node([...command, 'import', `${fleet}-copy`, ...flags], readFileSync(file, 'utf8'))
  }
  console.error(`Release ${version} has written the ${era}`)
  return JSON.parse(facts)
}

try {
  const facts: Facts[] = []
  // A writer mostly waits, but a dozen at once would miss their deadlines on two cores.
  for (let next = 0; next < releases.length; next += 3)
    facts.push(...(await Promise.all(releases.slice(next, next + 3).map(write))))
  for (const broker of cluster.nodes) {
    await broker.stop()
    const anonymous = ['--owner=0', '--group=0', '--numeric-owner', '--mtime=@0', '--sort=name']
    await run('tar', ['-cf', archive, '--use-compress-program=gzip -9n', ...anonymous, '-C', broker.dataFolder, '.'])
  }
  console.log(JSON.stringify(facts))
} finally {
  await cluster.stop()
}
