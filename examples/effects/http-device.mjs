// A device for `../dispatcher.mjs`. It refuses an older term and a known offset, also after its own restart.
// A term is no credential: a real device authenticates its callers first.
//
//   node examples/effects/http-device.mjs 8081 pump.json

import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { StaleTermGuard } from 'mandate'
import { load, save } from './state-file.mjs'

const [port = '8081', file = 'pump.json'] = process.argv.slice(2)
let state = load(file) ?? { offset: '-1' }

/** Has no await, so no other request can come between the checks and the effect. */
function obey(term, offset, position) {
  const guard = new StaleTermGuard(state.guard)
  const admission = guard.admitTerm('dispatcher', term)
  if (admission === 'unstamped') return [400, 'Send the term in the header mandate-term']
  if (!/^\d+$/.test(offset)) return [400, 'Send the offset in the header command-offset']
  if (admission === 'stale') return [409, `refuses ${offset}: term ${term} is over`]

  // One write stores the term, the offset and the effect, so a crash cannot part them.
  const isKnown = BigInt(offset) <= BigInt(state.offset)
  const next = isKnown ? { ...state, guard: guard.toJSON() } : { guard: guard.toJSON(), offset, position }
  save(file, next)
  state = next
  // A known offset is a success for the dispatcher, which may go on to the next command.
  return isKnown ? [208, `refuses ${offset}: it is known`] : [200, `obeys ${offset} in term ${term}: ${position}`]
}

async function answer(request) {
  const { method, headers } = request
  if (method !== 'POST') return [405, 'Use POST']
  if (!(headers['content-length'] <= 2 ** 20)) return [413, 'Send a content-length of at most 1 MiB']
  return obey(headers['mandate-term'], headers['command-offset'], await text(request))
}

const server = createServer((request, response) => {
  const respond = ([status, body]) => {
    console.log(body)
    response.writeHead(status, { 'content-type': 'text/plain' }).end(body)
  }
  answer(request).then(respond, (error) => respond([500, error.message]))
})
server.listen(Number(port), '127.0.0.1', () => console.log(`listens at http://127.0.0.1:${server.address().port}`))
