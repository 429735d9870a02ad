/** An owner behind TLS, which responds with the TLS name and `Host` that it got, and a gateway that tries `fetch`. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { MemoryCluster } from '../../../src/testing/index.js'

const { key, cert, host } = JSON.parse(process.argv[2] ?? '')
const portOf = async (server: Server, at: string): Promise<number> => {
  await once(server.listen(0, at), 'listening')
  return (server.address() as AddressInfo).port
}
const kafka = new MemoryCluster()
const secure = https.createServer({ key, cert }, ({ method, socket, headers }, response) => {
  if (method === 'POST') response.writeHead(413, { connection: 'close' }).end('too large')
  else response.end(`${(socket as TLSSocket).servername} ${headers.host?.split(':')[0]}`)
})
const address = `https://${host}:${await portOf(secure, host)}`
const owner = new Fleet({ client: new CoordinationClient({ kafka, memberId: 'owner' }), name: 'tenants', address })
await owner.join()
await owner.open('acme')
const gate = new Fleet({ client: new CoordinationClient({ kafka, memberId: 'gate' }), name: 'tenants' })
const plain = createServer((request, response) => void gate.forward('acme', request, response))
const fetched = await gate.fetch('acme', '/').then(
  ({ status }) => status,
  ({ code, retriable }) => ({ code, retriable }),
)
console.log(
  JSON.stringify({ event: 'listening', fetched, url: `http://127.0.0.1:${await portOf(plain, '127.0.0.1')}` }),
)
process.stdin.resume().once('end', () => process.exit())
