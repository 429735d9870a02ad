/** The library on franz-go's `kfake`, a server that shares no code with Kafka or with the cluster in memory. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { defineEntity } from '../../../src/entities/index.js'
import { findProgram } from '../../../tools/brokers/requirements.js'
import { proveOn } from '../../cli/proofs.js'
import { Child } from '../../support/child.js'
import { describeUnless } from '../../support/describe-unless.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { LiveClients } from '../../support/live.js'
import { committedRecords, guardedTopic, oneRecord, valuesOf } from '../../support/live-member.js'
import { projectPath } from '../../support/project-root.js'

describeUnless(findProgram('go') === undefined ? 'no go on the PATH' : undefined, 'kfake', () => {
  let server: Child
  let brokers: readonly string[]
  beforeAll(async () => {
    const folder = projectPath('test/system/other-servers/kfake')
    server = Child.run('kfake', 'go', ['-C', folder, 'run', '-buildvcs=false', '.'])
    brokers = (await server.next('ready')).brokers as string[]
  })
  afterAll(async () => {
    server.endInput()
    await server.ended
  })

  test('lets a successor take over, and refuses the deposed leader', async () => {
    const topic = await guardedTopic(brokers)
    const proxy = await startFrameProxy(brokers)
    onTestFinished(() => proxy.close())
    await using proxied = new LiveClients(proxy.bootstrap)
    await using direct = new LiveClients(brokers)
    // A process with the leader's member id takes over at once, while the leader's lease still lasts.
    const options = { memberId: 'pod-0', leaseMs: 300_000, requestTimeoutMs: 60_000 }
    const leader = await proxied.newClient(options).acquire('controller')
    await leader.send(oneRecord(topic, 'of the leader'))
    // The leader cannot read of its successor, so only the server can stop it.
    const blind = proxy.rule({ api: 'Fetch', times: Number.POSITIVE_INFINITY }, { do: 'holdAnswer' })
    await blind.hit()
    const successor = await direct.newClient(options).acquire('controller')
    expect(successor.term).toBeGreaterThan(leader.term)
    expect(leader.signal.aborted).toBe(false)

    await expect(leader.send(oneRecord(topic, 'stale'))).rejects.toMatchObject({ code: 'FENCED' })
    blind.remove()
    await successor.send(oneRecord(topic, 'of the successor'))
    expect(valuesOf(await committedRecords(brokers, topic))).toEqual(['of the leader', 'of the successor'])
  })

  test('fails exactly two proofs of doctor', async () => {
    const { code, unpassed } = await proveOn(brokers)
    // kfake's `doInitProducerID` accepts any older epoch, and its `handleProduce` ignores `message.timestamp.type`.
    expect(unpassed).toEqual({ 'conditional-mint': 'failed', 'append-time': 'failed' })
    expect(code).toBe(11)
  })

  test("fails the call of an entity with TOPIC, because records lack the broker's time", async () => {
    await using clients = new LiveClients(brokers)
    const Counter = defineEntity({
      name: 'counters',
      initial: () => ({ n: 0 }),
      methods: { add: (state) => ++state.n },
    })
    const counters = await Counter.serve({ client: clients.watched('pod-0').client })
    await expect(counters.get('visits').add()).rejects.toMatchObject({
      code: 'TOPIC',
      message: expect.stringContaining('LogAppendTime'),
    })
  })
})
