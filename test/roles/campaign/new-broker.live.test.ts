/** A job that starts together with a new broker, as soon as the broker's port accepts connections. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { startCluster } from '../../../tools/brokers/cluster.js'
import { eventually } from '../../support/eventually.js'
import { rounds, tell } from '../../support/form.js'
import { freePort } from '../../support/free-ports.js'
import { describeWithBrokers } from '../../support/kafka-suites.js'
import { LiveClients } from '../../support/live.js'

/** `startCluster` tells its ports only when the coordinators are ready, so the job uses a listener of its own. */
function startBroker(port: number): void {
  const starting = startCluster({
    nodes: 1,
    transactionVersion: 2,
    moreListeners: [`JOB://127.0.0.1:${port}`],
    overrides: {
      'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,JOB:PLAINTEXT',
      // Kafka's default, with which the coordinator takes longer to load.
      'transaction.state.log.num.partitions': '50',
    },
  })
  // The hook reports a failed start.
  starting.catch(() => undefined)
  onTestFinished(async () => await (await starting).stop())
}

async function connectOnce(port: number): Promise<void> {
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'connect').finally(() => socket.destroy())
}

describeWithBrokers('a new broker', () => {
  const starts = Array.from({ length: rounds(1, 10) }, (_, index) => index + 1)

  test.each(starts)('lets the first tryAcquire and runOncePer succeed, start %d', async () => {
    const port = await freePort()
    startBroker(port)
    await eventually(() => connectOnce(port))

    const startedAt = performance.now()
    await using clients = new LiveClients([`127.0.0.1:${port}`])
    const client = clients.newClient()
    const leadership = await client.tryAcquire('nightly')
    const acquiredMs = Math.round(performance.now() - startedAt)
    expect(leadership && (await client.runOncePer(leadership, 3_600_000, async () => undefined))).toBe(true)
    expect(await client.runs('nightly')).toMatchObject([{ outcome: 'done', attempt: 1 }])
    tell(`tryAcquire took ${acquiredMs} ms`)
  })
})
