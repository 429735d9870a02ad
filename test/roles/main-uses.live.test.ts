/** The uses that the README begins with, on real Kafka and in a few seconds. `term/` and `observe/` test them under faults. */
import { expect, onTestFinished, test } from 'vitest'
import { startFrameProxy } from '../support/frame-proxy.js'
import { describeOnBothVersions, freshName } from '../support/kafka-suites.js'
import { LiveClients } from '../support/live.js'
import { committedRecords, guardedTopic, oneRecord, valuesOf } from '../support/live-member.js'

/** No lease expires here, however slow the machine is. */
const patient = { leaseMs: 600_000, requestTimeoutMs: 60_000 }

describeOnBothVersions('the main uses', (cluster) => {
  test('the broker refuses the write of a deposed leader that has not heard of its successor', async () => {
    const { bootstrap } = cluster()
    const [role, topic, proxy] = [freshName('role'), await guardedTopic(bootstrap), await startFrameProxy(bootstrap)]
    onTestFinished(() => proxy.close())
    await using direct = new LiveClients(bootstrap, patient)
    await using proxied = new LiveClients(proxy.bootstrap, patient)
    const deposed = await proxied.newClient().acquire(role)
    await deposed.send(oneRecord(topic, 'before'))
    const blindfold = proxy.rule({ api: 'Fetch', times: Number.POSITIVE_INFINITY }, { do: 'holdAnswer' })
    await deposed.renew()
    await blindfold.hit()

    const rival = direct.newClient()
    await rival.depose(role)
    const successor = await rival.acquire(role)
    expect(deposed.signal.aborted).toBe(false)
    await expect(deposed.send(oneRecord(topic, 'stale'))).rejects.toMatchObject({ code: 'FENCED' })
    blindfold.release()

    await successor.send(oneRecord(topic, 'after'))
    expect(successor.term).toBeGreaterThan(deposed.term)
    expect(valuesOf(await committedRecords(bootstrap, topic))).toEqual(['before', 'after'])
  })

  test('a new client describes a role: its holder, term and token, and its vacancy after a resignation', async () => {
    await using clients = new LiveClients(cluster().bootstrap, patient)
    const leadership = await clients.newClient({ memberId: 'leader' }).acquire(freshName('role'))
    const { role, term, token } = leadership
    const status = await clients.newClient().describe(role)
    expect(status).toMatchObject({ holder: 'leader', term, authority: 'current' })
    expect(String(status.token)).toBe(String(token))
    await leadership.resign()
    expect(await clients.newClient().describe(role)).toMatchObject({ state: 'vacant' })
  })
})
