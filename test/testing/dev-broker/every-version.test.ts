/**
 * Every version of every API that the dev broker announces, sent over a socket by hand: the cluster is asked what was meant, and
 * the response says what the cluster returned, to its last byte.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { servedApis } from '../../../src/testing/dev-broker/served-apis.js'
import { type DevBroker, startDevBroker } from '../../../src/testing/index.js'
import { apiKeys, WireConnection } from '../../support/wire.js'
import { respond, ScriptedServing } from './scripted-serving.js'
import { cases } from './version-cases.js'
import { BodyReader, BodyWriter } from './versioned-wire.js'

const responses: Readonly<Record<string, object>> = Object.assign({}, ...cases.map((one) => one.answers))

let broker: DevBroker<ScriptedServing>
let connection: WireConnection

beforeAll(async () => {
  const cluster = new ScriptedServing(({ request }) => respond(responses[request.api] ?? {}))
  broker = await startDevBroker({ cluster })
  connection = await WireConnection.open(broker.bootstrap[0] ?? '')
})

afterAll(async () => {
  connection.close()
  await broker.close()
})

const versions = servedApis.flatMap(({ name, minVersion, maxVersion }) =>
  Array.from({ length: maxVersion - minVersion + 1 }, (_, index) => [name, minVersion + index] as const),
)

describe('a version that the dev broker announces', () => {
  test.each(versions)('%s %i is served', async (name, version) => {
    const found = cases.find(({ api }) => api === name)
    if (found === undefined) throw new Error(`No case sends ${name}`)
    const body = new BodyWriter(apiKeys[found.api], version)
    found.request(body, version)
    broker.cluster.asked.length = 0

    const reader = new BodyReader(
      await connection.request(found.api, version, body.toBuffer()),
      apiKeys[found.api],
      version,
    )

    expect(found.read(reader, version)).toEqual(found.said(version, Number(broker.bootstrap[0]?.split(':')[1])))
    expect(reader.remaining).toBe(0)
    expect(broker.cluster.asked).toEqual(
      found.asked(version).map((request) => ({ nodeId: 1, request, version, clientId: 'wire-test' })),
    )
  })
})
