/** What the cluster is set to: asked of another broker of the list where one does not respond, and not for ever. */
import { describe, expect, test } from 'vitest'
import { transactionVersionAsker } from '../../../src/kafka/requests/features.js'
import { lost, unreachable } from '../../support/scripted-connection.js'
import { watched, world } from './support.js'

const version = (transactionVersion?: number) => ({
  errorCode: 0,
  apis: [],
  features: new Map(transactionVersion === undefined ? [] : [['transaction.version', transactionVersion]]),
})

describe("the cluster's transaction.version", () => {
  test.each([
    [2, 2],
    [0, 0],
    [undefined, 0],
  ])('reported as %s is read as %d', async (said, expected) => {
    const cluster = world()
    const { connection, runtime } = cluster
    connection.next('ApiVersions', version(said))
    const deadline = { expiresAt: runtime.monotonicNow() + 1_000 }
    expect(await transactionVersionAsker(cluster)(deadline)).toBe(expected)
  })

  test('is requested again after a connection failure or a lost response', async () => {
    const cluster = world()
    const { connection, runtime } = cluster
    connection.next('ApiVersions', unreachable, lost, version(2))
    const asked = watched(
      transactionVersionAsker(cluster)({
        expiresAt: runtime.monotonicNow() + 10_000,
      }),
    )
    await runtime.advance(2_000)
    expect(asked.now().value).toBe(2)
    expect(connection.of('ApiVersions')).toHaveLength(3)
  })

  test('is not requested after the deadline, and the error has the last failure as its cause', async () => {
    const cluster = world()
    const { connection, runtime } = cluster
    connection.always('ApiVersions', unreachable)
    const asked = watched(transactionVersionAsker(cluster)({ expiresAt: runtime.monotonicNow() + 1_000 }))
    await runtime.advance(1_001)
    expect(asked.now().error).toMatchObject({ code: 'TRANSPORT', cause: { kind: 'unreachable' } })
  })
})
