/** The command line with an IPv6 address, and with a name that has two addresses. */
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { startDevBroker } from '../../src/testing/index.js'
import { freePort } from '../support/free-ports.js'
import { projectPath } from '../support/project-root.js'
import { endRunningAfterEach, mandate } from './mandate.js'

endRunningAfterEach()

/** The address of a listener on `::1` in front of a dev broker. */
async function startIPv6Seed(): Promise<string> {
  const broker = await startDevBroker()
  onTestFinished(() => broker.close())
  const { hostname, port } = new URL(`tcp://${broker.bootstrap[0]}`)
  const server = createServer((socket) => {
    const behind = connect(Number(port), hostname).on('error', () => socket.destroy())
    socket
      .on('error', () => behind.destroy())
      .pipe(behind)
      .pipe(socket)
  })
  await once(server.listen(0, '::1'), 'listening')
  onTestFinished(() => void server.close())
  return `[::1]:${(server.address() as AddressInfo).port}`
}

test('an IPv6 address is reached by the flag, by each variable and by a properties file', async () => {
  const address = await startIPv6Seed()
  const folder = mkdtempSync(join(tmpdir(), 'mandate-ipv6-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [plain, escaped] = [join(folder, 'plain.properties'), join(folder, 'escaped.properties')]
  writeFileSync(plain, `bootstrap.servers=${address}\n`)
  // Java's `Properties.store` escapes each colon.
  writeFileSync(escaped, `bootstrap.servers=${address.replaceAll(':', '\\:')}\n`)
  expect(await mandate(['init', '--brokers', address])).toMatchObject({ code: 0 })
  const words = ['roles', '--output', 'json']
  const results = await Promise.all([
    mandate(words, { environment: { KAFKA_BROKERS: address } }),
    mandate(words, { environment: { KAFKA_BOOTSTRAP_SERVERS: address } }),
    mandate([...words, '--config', plain]),
    mandate([...words, '--config', escaped]),
  ])
  expect(results).toMatchObject(results.map(() => ({ code: 0 })))
})

test('doctor prints the failure of each address of a name', async () => {
  const port = await freePort()
  const resolver = pathToFileURL(projectPath('build/test/cli/programs/two-addresses.js'))
  const { code, stderr } = await mandate(['doctor', '--brokers', `localhost:${port}`], {
    environment: { NODE_OPTIONS: `--import=${resolver.href}` },
  })
  expect(stderr).toContain(`ECONNREFUSED ::1:${port}`)
  expect(stderr).toContain(`ECONNREFUSED 127.0.0.1:${port}`)
  expect(code).toBe(6)
})
