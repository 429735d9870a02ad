/**
 * A leader with `exitNotice` whose function hangs. Its arguments are the client's options as JSON, and the role.
 *
 * SIGTERM starts `gracefulShutdown`, and a line on stdin calls `close`. Only an open stdin keeps the process alive after that.
 */
import { CoordinationClient, gracefulShutdown } from '../../../../src/index.js'

const [options = '', role = ''] = process.argv.slice(2)
const say = (event: string, fields: object = {}): void => console.log(JSON.stringify({ event, ...fields }))
const client = new CoordinationClient({ exitNotice: true, ...JSON.parse(options) })
gracefulShutdown({ client, timeoutMs: 1_000 })
async function close(): Promise<void> {
  await client.close({ timeoutMs: 100 })
  process.stdin.once('data', () => process.stdin.destroy())
  say('closed')
}
process.stdin.once('data', () => void close())
await client.lead(role, ({ term }) => new Promise(() => say('leading', { term: String(term) })))
