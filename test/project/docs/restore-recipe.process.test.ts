/** A restore from one dev broker into another, with the scripts that the page on backups prints. */
import { expect, test } from 'vitest'
import { defineEntity } from '../../../src/entities/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { type DevBroker, startDevBroker } from '../../../src/testing/index.js'
import { projectRoot } from '../../support/project-root.js'
import { runIn } from '../install/user-project.js'
import { sectionOf } from './pages.js'
import { snippetsOf } from './snippets.js'

async function depositOn({ bootstrap }: DevBroker, count: number): Promise<void> {
  await using client = new CoordinationClient({ kafka: { brokers: bootstrap } })
  const messages = Array.from({ length: count }, (_, index) => ({ value: '1', partition: index % 2 }))
  await (await client.acquire('shop')).send({ topic: 'deposits', messages })
}

async function leaveOneDeadLetter({ bootstrap }: DevBroker): Promise<void> {
  await using client = new CoordinationClient({ kafka: { brokers: bootstrap } })
  const replayer = await client.acquire('replayer')
  await replayer.send({ topic: 'dead-letters', messages: [{ value: 'replayed' }] })
  for await (const { offsets } of replayer.read('dead-letters', {
    groupId: 'replayer',
    from: 'earliest',
    until: 'end',
  }))
    await replayer.send([], { offsets })
  await replayer.send({ topic: 'dead-letters', messages: [{ value: 'left' }] })
}

/** Rejects if the feed refuses to start, or the balance does not become the wanted one. */
async function feedUntil({ bootstrap }: DevBroker, name: string, balance: number): Promise<void> {
  const Account = defineEntity({
    name,
    initial: () => ({ balance: 0 }),
    methods: { deposit: (state) => ++state.balance },
    reads: { balance: (state) => state.balance },
  })
  await using client = new CoordinationClient({ kafka: { brokers: bootstrap } })
  const accounts = await Account.serve({ client })
  await Promise.race([
    accounts.feed('deposits', () => Account.message('bob').deposit(), { from: 'earliest' }),
    expect.poll(() => accounts.get('bob').balance(), { timeout: 60_000 }).toBe(balance),
  ])
}

function scriptOf(heading: string): string {
  const page = 'docs/operations/backup.md'
  return String(snippetsOf(page, sectionOf(page, heading))[0]?.code)
}

/** In the command, `$0` is Node.js and `$1` the script. */
async function shell(command: string, script = ''): Promise<void> {
  const { code, stderr } = await runIn(projectRoot, 'bash', ['-o', 'pipefail', '-c', command, process.execPath, script])
  expect(code, String(stderr)).toBe(0)
}

test('the feed refuses the offsets of another dev broker, and applies the unread input once after the reset', async () => {
  await using old = await startDevBroker()
  await using fresh = await startDevBroker()
  for (const { cluster } of [old, fresh]) {
    cluster.createTopic('deposits', { partitions: 3 })
    cluster.createTopic('dead-letters')
  }
  await leaveOneDeadLetter(old)
  await depositOn(old, 3)
  await feedUntil(old, 'accounts', 3)
  await depositOn(old, 10)
  const fleet = `"$0" dist/cli/main.js fleet`
  const backup = `${fleet} export accounts --brokers ${old.bootstrap}`
  const node = '"$0" --input-type=module -e "$1"'
  await shell(`${backup} | ${fleet} import accounts-2 --brokers ${fresh.bootstrap}`)
  const copy = scriptOf('### Copy the unread input')
    .replace('old-cluster:9092', `${old.bootstrap}`)
    .replace('new-cluster:9092', `${fresh.bootstrap}`)
  const copyInput = () => shell(`${backup} | tail -n 1 | ${node}`, copy)
  await copyInput()
  await expect(copyInput()).rejects.toThrow('Error: deposits is not empty')
  expect(fresh.cluster.committed('dead-letters').map(({ value }) => String(value))).toEqual(['left'])
  const copied = fresh.cluster.committed('deposits').map(({ partition }) => partition)
  expect(copied.sort().join('')).toBe('0000011111')

  await expect(feedUntil(fresh, 'accounts-2', 13)).rejects.toMatchObject({
    code: 'CONFIG',
    message: expect.stringContaining('another cluster'),
  })

  await shell(node, scriptOf('### Tell a feed where to begin').replace('localhost:9092', `${fresh.bootstrap}`))
  await feedUntil(fresh, 'accounts-2', 13)
})
