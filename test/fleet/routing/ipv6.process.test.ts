/** Each way to reach a member at an IPv6 address. A URL has brackets around that address, and a socket has none. */
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { useAccounts } from '../../entities/accounts.js'
import { httpCaller, httpMember, secret } from '../../entities/http-accounts.js'
import { freePort } from '../../support/free-ports.js'
import { call, driven, ownerAndOther } from './http-members.js'

useAccounts()

const host = '::1'

test('forward and fetch reach the owner', async () => {
  const { owner, other } = await ownerAndOther({ host })
  expect(owner.address).toMatch(/^http:\/\/\[::1\]:\d+$/)
  const forwarded = await driven(call(`${other.address}/acme`, { method: 'POST' }, 'a'))
  expect(forwarded).toMatchObject({ status: 200, body: 'owner:acme:a' })
  const fetched = await driven(other.fleet.fetch('acme', '/acme', { method: 'POST', body: 'b' }))
  expect(await driven(fetched.text())).toBe('owner:acme:b')
})

test('a redirect leads to the owner', async () => {
  const { other } = await ownerAndOther({ host, redirect: true })
  const response = await driven(fetch(`${other.address}/acme`))
  expect([response.redirected, await driven(response.text())]).toEqual([true, 'owner:acme:'])
})

test('forwardUpgrade reaches the owner', async () => {
  const { owner, other } = await ownerAndOther({ host })
  new WebSocketServer({ server: owner.server }).on('connection', (socket) => socket.send('owner'))
  other.server.on('upgrade', (request, socket, head) => void other.fleet.forwardUpgrade('acme', request, socket, head))
  const socket = new WebSocket(`${other.address.replace('http', 'ws')}/acme`)
  onTestFinished(() => socket.terminate())
  expect(String(await driven(once(socket, 'message')))).toBe('owner,false')
})

test('a call reaches the listener of serve', async () => {
  const address = `http://[${host}]:${await freePort()}`
  await httpMember({ address, secret })
  expect(await driven(httpCaller({ secret }).get('carol').deposit(5))).toBe(5)
})
