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

/** Prints the identity that the owner gets, for each of the gateway's paths. The import of `mandate` may come late. */
function gatewayProgram(imports: string, appOptions = ''): string {
  return `import { createServer } from 'node:http'
    import { fastify } from ${JSON.stringify(projectPath('node_modules/fastify/fastify.js'))}
    const app = fastify(${appOptions})
    ${imports}
    async function main() {
      const kafka = { brokers: (await startDevBroker()).bootstrap }
      const server = createServer((request, response) => response.end(request.headers['x-user']))
      await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
      const fleetOf = (more) => new Fleet({ client: new CoordinationClient({ kafka }), name: 'tenants', ...more })
      await fleetOf({ address: 'http://127.0.0.1:' + server.address().port }).join()
      const gate = fleetOf()
      app.addHook('onRequest', async (request) => void (request.headers = { 'x-user': 'guest' }))
      app.get('/:way', async ({ raw, params, headers }, reply) => {
        await gate.forward('acme', raw, reply.raw, params.way === 'given' ? { headers } : {})
        reply.hijack()
      })
      const url = await app.listen({ host: '127.0.0.1', port: 0 })
      for (const way of ['/plain', '/given']) {
        const response = await fetch(url + way, { headers: { 'x-user': 'admin' } })
        console.log(response.ok ? await response.text() : (await response.json()).code)
      }
    }
    main().catch(console.log).then(() => process.exit())`
}

const gatewayImports = { CoordinationClient: 'mandate', Fleet: 'mandate/fleet', startDevBroker: 'mandate/testing' }
const importsAs = (line: (name: string, from: string) => string): string =>
  Object.entries(gatewayImports)
    .map(([name, from]) => line(name, from))
    .join('\n')

test.each([
  ['split ES modules', esm],
  ['CommonJS', cjs],
])("a gateway in minified %s sends the headers of Fastify's hooks", { timeout: 120_000 }, async (_, recipe) => {
  const program = gatewayProgram(importsAs((name, from) => `import { ${name} } from '${from}'`))
  expect(await outputOf(recipe.replace('--bundle', '--bundle --minify'), program)).toBe('guest\nguest\n')
})

test.each(['', '{ serverFactory: (route) => createServer((...both) => route(...both)) }'])(
  'a gateway that is imported after fastify(%s) needs the option headers',
  { timeout: 120_000 },
  async (appOptions) => {
    const program = gatewayProgram(
      importsAs((name, from) => `const { ${name} } = await import('${from}')`),
      appOptions,
    )
    expect(await outputOf(esm, program)).toBe('CONFIG\nguest\n')
  },
)
