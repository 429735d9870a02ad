/** Calls that share a request, in real time behind a real nginx and Express's compression. */
import { createServer } from 'node:http'
import compression from 'compression'
import express from 'express'
import { expect, onTestFinished, test } from 'vitest'
import { deferred } from '../../src/base/deferred.js'
import { CoordinationClient } from '../../src/index.js'
import { MemoryCluster } from '../../src/testing/memory/cluster.js'
import { listen } from '../fleet/routing/http-members.js'
import { missingServer, nginx, startServer } from '../support/servers.js'
import { Account, script } from './accounts.js'
import { secret } from './http-accounts.js'

test.skipIf(missingServer(nginx('', '')) !== undefined && process.env.CI !== 'true').each([
  ['its defaults', '', 1],
  ['forced buffering', 'proxy_ignore_headers X-Accel-Buffering;', 20],
])('behind nginx with %s, a quick call does not wait for a slow one', async (_, settings, wantedRequests) => {
  const [kafka, gate] = [new MemoryCluster(), deferred<void>()]
  const app = express().use(compression({ filter: () => true, threshold: 0 }))
  const server = createServer(app)
  const proxy = await startServer(nginx(await listen(server), `proxy_set_header Accept-Encoding gzip; ${settings}`))
  onTestFinished(() => proxy.stop())
  await using owner = new CoordinationClient({ kafka })
  await using client = new CoordinationClient({ kafka })
  app.use((await Account.serve({ client: owner, address: `http://${proxy.address}`, secret, listen: false })).handler)
  const accounts = Account.connect({ client, secret })
  await accounts.get('bob').balance()
  const slow = accounts.get('carol').run(script((state) => gate.promise.then(() => ++state.balance)))
  expect(await accounts.get('bob').deposit(1)).toBe(1)
  let requests = 0
  server.on('request', ({ headers }) => (requests += Number(Number(headers['content-length']) > 100)))
  await Promise.all(Array.from({ length: 20 }, () => accounts.get('bob').deposit(1)))
  gate.resolve()
  expect([requests, await slow, await accounts.get('bob').balance()]).toEqual([wantedRequests, 1, 21])
  const large = Array.from({ length: 4 }, (_, at) => `${at}`.padEnd(999_000))
  expect((await Promise.all(large.map((one) => accounts.get('bob').echo(one)))).join() === large.join()).toBe(true)
})
