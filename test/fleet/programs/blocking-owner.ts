/** An owner whose event loop blocks after its first response, for longer than its server keeps idle connections. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { MemoryCluster } from '../../../src/testing/index.js'

const server = createServer({ keepAliveTimeout: 100 }, (request, response) => {
  void fleet.forward('acme', request, response).then(() => {
    response.end('served')
    if (request.url !== '/block') return
    response.once('close', () =>
      setImmediate(() => {
        console.log(JSON.stringify({ event: 'blocked' }))
        // Node adds a second to `keepAliveTimeout`.
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_500)
      }),
    )
  })
})
await once(server.listen(0, '127.0.0.1'), 'listening')
const fleet = new Fleet({ client: new CoordinationClient({ kafka: new MemoryCluster() }), name: 'tenants' })
await fleet.join()
console.log(JSON.stringify({ event: 'listening', port: (server.address() as AddressInfo).port }))
process.stdin.resume().once('end', () => process.exit())
