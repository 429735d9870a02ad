// A device to try the control plane with. It refuses an older term and a known offset, also after its own restart.
// A term is no credential, so a real device authenticates its callers first.
//
//   node --import tsx device.ts 8081 pump.json
import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import { dirname } from 'node:path'
import { text } from 'node:stream/consumers'

interface State {
  readonly term: string
  readonly offset: string
  /** The effect of the last command that it obeyed. */
  readonly action: string
  /** The latest refusals, oldest first. */
  readonly refusals: readonly { readonly offset: string; readonly reason: string }[]
}

/** A new leader repeats at most one batch, which is `maxMessages` in leader.ts. */
const maxRefusals = 500

const [port = '8081', file = 'pump.json'] = process.argv.slice(2)
const stored: Partial<State> = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}
let state: State = { term: '-1', offset: '-1', action: '', refusals: [], ...stored }

/** Why the device refuses this action now, if it does. Your own rules belong here. */
function reasonToRefuse(action: string): string | undefined {
  return state.action === 'lock' && action !== 'unlock' ? 'the device is locked' : undefined
}

/** Has no await, so no other request can come between the checks and the effect. */
function obey(headers: IncomingHttpHeaders, action: string): [status: number, text: string] {
  const [term, offset] = [String(headers['mandate-term']), String(headers['command-offset'])]
  const id = headers['command-id'] ?? `command ${offset}`
  if (!/^\d+$/.test(term) || !/^\d+$/.test(offset)) return [400, 'Send the headers mandate-term and command-offset']
  if (BigInt(term) < BigInt(state.term)) return [409, `refuses ${id}: term ${term} is over`]
  if (BigInt(offset) <= BigInt(state.offset)) {
    if (term !== state.term) save({ ...state, term })
    // A known offset was obeyed or refused. The device may have changed since, so it does not decide again.
    const refusal = state.refusals.find((refused) => refused.offset === offset)
    return refusal ? [422, `has refused ${id} before: ${refusal.reason}`] : [208, `has obeyed ${id} before`]
  }
  const reason = reasonToRefuse(action)
  if (reason !== undefined) {
    save({ ...state, term, offset, refusals: [...state.refusals, { offset, reason }].slice(-maxRefusals) })
    return [422, `refuses ${id}: ${reason}`]
  }
  save({ ...state, term, offset, action })
  return [200, `obeys ${id} in term ${term}: ${action}`]
}

/** One rename stores the term, the offset and the effect or refusal, so a crash cannot part them. */
function save(next: State): void {
  writeFileSync(`${file}.new`, JSON.stringify(next), { flush: true })
  renameSync(`${file}.new`, file)
  // The rename outlasts a power cut only when the folder is flushed too.
  const folder = openSync(dirname(file), 'r')
  try {
    fsyncSync(folder)
  } finally {
    closeSync(folder)
  }
  state = next
}

createServer((request, response) => {
  const respond = ([status, line]: [number, string]): void => {
    console.log(line)
    response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(line)
  }
  if (!(Number(request.headers['content-length']) <= 2 ** 20))
    return respond([413, 'Send a content-length up to 1 MiB'])
  text(request)
    .then((action) => obey(request.headers, action))
    .then(respond, (error: unknown) => respond([500, String(error)]))
}).listen(Number(port), '127.0.0.1', () => console.log(`listens on port ${port}`))
