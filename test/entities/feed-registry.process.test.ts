/** A feed decodes with Confluent's client, and the registry's server goes away. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { SchemaRegistry } from '@kafkajs/confluent-schema-registry'
import { expect, onTestFinished, test } from 'vitest'
import { freePort } from '../support/free-ports.js'
import { createTopics, recordOf } from '../support/input-topic.js'
import { clock, cluster, record, values, written } from '../support/memory.js'
import { served, useAccounts } from './accounts.js'

useAccounts()

/** The int 1. Each record has a schema id of its own, so that the client's cache hides no outage. */
const withSchema = (id: number) => ({ ...recordOf(String(id)), value: Buffer.from([0, 0, 0, 0, id, 2]) })
const unknownId = 99

test.each(['Confluent', 'fetch'])(
  'with %s, only a marked record of an unknown schema becomes a dead letter',
  async (how) => {
    let isSick = false
    const schema = JSON.stringify({
      type: 'record',
      name: 'Deposit',
      namespace: 'bank',
      fields: [{ name: 'amount', type: 'int' }],
    })
    const server = createServer(({ url }, response) => {
      if (isSick) return void response.writeHead(503).end('<html>')
      response
        .writeHead(url?.endsWith(`/${unknownId}`) ? 404 : 200, { 'content-type': 'application/json' })
        .end(JSON.stringify({ schema }))
    })
    const port = await freePort()
    const host = `http://127.0.0.1:${port}`
    const listen = () => once(server.listen(port, '127.0.0.1'), 'listening')
    const close = () => server.close().closeAllConnections()
    onTestFinished(close)
    const registry = new SchemaRegistry({ host, retry: { retries: 0 } })
    const lookUp = async (value: Buffer): Promise<void> => {
      if (how === 'Confluent') return await registry.decode(value)
      const response = await fetch(`${host}/${value[4]}`)
      await response.json()
      if (!response.ok) throw new Error('No schema')
    }
    let lookup: Promise<unknown> = Promise.resolve()
    /** The test's clock stands still during a real request. */
    async function feedFor(ms: number, ...ids: number[]): Promise<void> {
      cluster.append('in', 0, { records: ids.map(withSchema) })
      for (let left = ms; left > 0; left -= 100)
        await clock
          .advance(100)
          .then(() => lookup)
          .catch(() => undefined)
    }
    createTopics(1)
    const accounts = await served()
    let marksUnknown = false
    void accounts.feed(
      'in',
      ({ key, value }) => {
        lookup = lookUp(value as Buffer)
        const failed = (cause: unknown): never => {
          throw marksUnknown ? Object.assign(new Error('Bad record', { cause }), { retriable: false }) : cause
        }
        return lookup.then(() => record(String(key)), failed)
      },
      { deadLetters: 'out' },
    )
    await listen()
    await feedFor(5_000, 1)
    close()
    await feedFor(10_000, 2, unknownId, 3)
    isSick = true
    await listen()
    await feedFor(600_000, 4)
    expect([values(), values('out')]).toEqual([['1'], []])
    isSick = false
    await feedFor(15_000, 5)
    expect([values(), values('out')]).toEqual([['1', '2'], []])
    expect(accounts.fleet.health().problem).toMatch(/offset 2 of in-0.*retriable: false/s)
    marksUnknown = true
    await feedFor(15_000)
    expect([values(), (await written('out')).map(({ key }) => String(key))]).toEqual([
      ['1', '2', '3', '4', '5'],
      ['99'],
    ])
  },
)
