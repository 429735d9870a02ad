// An HTTP service that answers 409 to an older term, also after its own restart. It needs no Kafka.
// A term is no credential: a real service authenticates its callers first.

import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { StaleTermGuard } from 'mandate'
import { load, save } from './state-file.mjs'

const [role, file] = process.argv.slice(2)
const guard = new StaleTermGuard(load(file)?.guard)

async function answer(request) {
  if (request.method !== 'PUT') return [405, 'Use PUT']
  if (!(request.headers['content-length'] <= 1024)) return [413, 'Send a content-length of at most 1024']
  const position = await text(request)
  // No await stands between the check and the effect: a newer term could come in between.
  const admission = guard.admitTerm(role, request.headers['mandate-term'])
  if (admission === 'unstamped') return [400, 'Send the term in the header mandate-term']
  if (admission === 'stale') return [409, 'A newer term has written']
  save(file, { guard, position })
  return [200, position]
}

const server = createServer((request, response) => {
  const respond = ([status, body]) => response.writeHead(status, { 'content-type': 'text/plain' }).end(body)
  answer(request).then(respond, (error) => respond([500, error.message]))
})
server.listen(0, '127.0.0.1', () => console.log(`listens at http://127.0.0.1:${server.address().port}`))
