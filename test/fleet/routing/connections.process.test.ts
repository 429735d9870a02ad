/** The connection between two pods: its TLS name, an owner that closes it early, and an owner that blocks. */
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { Agent } from 'node:http'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { selfSignedCertificate } from '../../support/certificate.js'
import { Child, type ChildOptions } from '../../support/child.js'
import { describeUnless } from '../../support/describe-unless.js'
import { projectPath } from '../../support/project-root.js'
import { call } from './http-members.js'

function start(program: string, options: ChildOptions = {}): Child {
  const child = Child.start(`test/fleet/programs/${program}.js`, options)
  onTestFinished(async () => void (await child.kill()))
  return child
}

async function expectEarlyResponses(url: string): Promise<void> {
  const body = 'x'.repeat(8_000_000)
  const options = { method: 'POST', headers: { 'content-type': 'text/plain' } }
  for (let round = 0; round < 10; round++) {
    const agent = new Agent({ keepAlive: true })
    expect((await call(url, { ...options, agent }, body)).status).toBe(413)
    agent.destroy()
  }
}

test('8 MB to a Fastify with its default limit get its 413', async () => {
  const { other } = await start('framework-pods', { arguments: ['fastify'] }).next('listening')
  await expectEarlyResponses(String(other))
})

test('a request that arrives on an idle connection while the owner blocks is served', async () => {
  const child = start('blocking-owner')
  const socket = connect(Number((await child.next('listening')).port), '127.0.0.1')
  socket.write('GET /block HTTP/1.1\r\nhost: a\r\nmandate-route: 1.0.0.\r\n\r\n')
  await Promise.all([once(socket, 'readable'), child.next('blocked')])
  socket.write('GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n')
  expect((await text(socket)).match(/served/g)).toHaveLength(2)
})

describeUnless(spawnSync('openssl', ['version']).status === 0 ? undefined : 'no openssl', 'an https: address', () => {
  const headers = { host: 'api.example.com' }

  async function podsAt(host: string, altName: string, { isTrusted = true, isTraced = false } = {}) {
    const certificate = selfSignedCertificate('owner', altName)
    const folder = mkdtempSync(join(tmpdir(), 'mandate-tls-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    writeFileSync(join(folder, 'ca.pem'), certificate.cert)
    const { url, fetched } = await start('tls-pods', {
      arguments: [JSON.stringify({ ...certificate, host })],
      environment: isTrusted ? { NODE_EXTRA_CA_CERTS: join(folder, 'ca.pem') } : {},
      nodeArguments: isTraced ? ['--import', projectPath('build/test/fleet/programs/instrument-http.js')] : [],
    }).next('listening')
    return { url: String(url), fetched }
  }

  test.each([
    ['127.0.0.1', 'IP:127.0.0.1', false, false],
    ['localhost', 'DNS:localhost', 'localhost', true],
  ])("at %s is checked against the address, not the caller's Host", async (host, altName, servername, isTraced) => {
    const { url, fetched } = await podsAt(host, altName, { isTraced })
    expect([fetched, (await call(url, { headers })).body]).toEqual([200, `${servername} api.example.com`])
    await expectEarlyResponses(url)
  })

  test.each([
    ['DNS:api.example.com', true],
    ['IP:127.0.0.1', false],
  ])('with a certificate for %s (trusted: %s) gets no request, and the caller may retry', async (name, isTrusted) => {
    const { url, fetched } = await podsAt('127.0.0.1', name, { isTrusted })
    expect([fetched, (await call(url, { headers })).status]).toEqual([{ code: 'TRANSPORT', retriable: true }, 503])
  })
})
