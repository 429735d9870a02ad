/** The guide's esbuild commands, as printed. Each bundle leads over sockets, from a folder without node_modules. */
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { entries } from '../../support/entries.js'
import { projectPath, projectRoot } from '../../support/project-root.js'
import { sectionOf } from '../docs/pages.js'

const service = `
${entries.map(({ name }, index) => `import * as entry${index} from '${name}'`).join('\n')}
import { createServer } from 'node:http'
import { CoordinationClient } from 'mandate'
import { Fleet } from 'mandate/fleet'
import { SchemaRegistry } from 'mandate/schema-registry'
import { startDevBroker } from 'mandate/testing'

globalThis.kept = [${entries.map((_, index) => `entry${index}`).join()}]
async function main() {
  const broker = await startDevBroker()
  const client = new CoordinationClient({ kafka: { brokers: broker.bootstrap } })
  console.log((await client.acquire('orders')).role)
  const schema = JSON.stringify({ type: 'record', name: 'W', fields: [{ name: 'balance', type: 'int' }] })
  const server = createServer((_, response) => response.end(JSON.stringify({ id: 1, version: 1, schema })))
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  const codec = await new SchemaRegistry({ url: 'http://127.0.0.1:' + server.address().port }).codec('w')
  const fleet = new Fleet({ client, name: 'wallets', durable: { initial: () => ({ balance: 1 }), codec, partitions: 1 } })
  await fleet.join()
  console.log(await (await fleet.open('acme')).update((state) => ++state.balance))
}
main().catch((error) => console.log(error.code, error.message)).then(() => process.exit())
`

function recipeOf(heading: string): string {
  return /```sh\n(.*?)```/s.exec(sectionOf('docs/guides/service.md', heading))?.[1]?.replaceAll('\\\n', '') ?? ''
}

/** What the recipe's last line prints. */
async function outputOf(recipe: string, program = service): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-esbuild-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const project = join(folder, 'project')
  mkdirSync(join(project, 'node_modules'), { recursive: true })
  symlinkSync(projectRoot, join(project, 'node_modules/mandate'))
  symlinkSync(projectPath('node_modules/.bin'), join(project, 'node_modules/.bin'))
  writeFileSync(join(project, 'service.mjs'), program)
  const lines = recipe.trim().split('\n')
  const run = (script: readonly string[], cwd: string) =>
    promisify(execFile)('sh', ['-ec', script.join('\n')], { cwd, timeout: 60_000 })
  await run(lines.slice(0, -1), project)
  cpSync(join(project, 'out'), join(folder, 'deployed/out'), { recursive: true })
  return (await run([`exec ${lines.at(-1)}`], join(folder, 'deployed'))).stdout
}

const esm = recipeOf('### Bundle as an ES module')
const cjs = recipeOf('### Bundle as CommonJS')
const unsplit = esm.replace(' --splitting', '')

test.each([
  ['split ES modules', '', esm],
  ['split ES modules', '--minify', esm],
  ['one ES module', '--minify --keep-names', unsplit],
  ['CommonJS', '', cjs],
  ['CommonJS', '--minify', cjs],
])('%s %s', { timeout: 120_000 }, async (_, flags, recipe) => {
  expect(await outputOf(recipe.replace('--bundle', `--bundle ${flags}`))).toBe('orders\n2\n')
})

test.each([
  ['split', esm],
  ['whole', unsplit],
])('without the banner, the error of a %s bundle names it', { timeout: 120_000 }, async (_, recipe) => {
  const [banner = 'no banner'] = /--banner:js=".*"/.exec(recipe) ?? []
  const program = `import { CoordinationClient } from 'mandate'
    import { startDevBroker } from 'mandate/testing'
    const client = new CoordinationClient({ kafka: { brokers: (await startDevBroker()).bootstrap } })
    await client.acquire('orders').catch((error) => console.log(error.code, error.message))
    process.exit()`
  const output = await outputOf(recipe.replace(banner, ''), program)
  expect(output).toMatch(/^UNSUPPORTED /)
  expect(output).toContain(banner)
})
