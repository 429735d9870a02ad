/** The pod of the tenants' example, killed between Produce and EndTxn. The raw log is the judge. */
import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../support/eventually.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { freePort } from '../../support/free-ports.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { ownLoopback } from '../../support/own-loopback.js'
import { Program } from '../../support/program.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { makeTopics } from '../../support/topics.js'

describeWithKafka('the example of tenants', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const topic = freshName('tenants')

  async function startPod(name: string) {
    const proxy = await startFrameProxy(cluster().bootstrap)
    onTestFinished(() => proxy.close())
    const [host, port] = [ownLoopback(), await freePort()]
    const variables = { SERVICE: topic, POD_NAME: name, POD_IP: host, PORT: String(port) }
    const program = new Program('examples/tenants/service.mjs', proxy.bootstrap, [], variables)
    onTestFinished(() => program.end())
    await eventually(async () => (await fetch(`http://${host}:${port}/ready`)).ok)
    const put = (tenant: string, order: number) =>
      fetch(`http://${host}:${port}/tenants/${tenant}/orders/${order}`, { method: 'PUT' })
    const produceOf = (text: string) =>
      proxy.rule({ api: 'Produce', when: (request) => request.mentions(text) }, { do: 'delay', ms: 0 })
    const book = (tenant: string, order: number) =>
      eventually(async () => {
        const response = await put(tenant, order)
        expect(response.status, program.output).toBe(200)
        return await response.json()
      })

    return {
      book,
      /** Books the first order of new tenants until this pod has written one itself. */
      async ownTenant(): Promise<string> {
        const written = produceOf('"order":1')
        for (let number = 0; ; number++) {
          await book(`${name}-${number}`, 1)
          if (written.treated.length > 0) return `${name}-${number}`
        }
      },
      async dieIn(tenant: string, order: number): Promise<void> {
        const written = produceOf(`"order":${order}`)
        const held = proxy.rule({ api: 'EndTxn', when: () => written.treated.length > 0 }, { do: 'hold' })
        const unanswered = expect(put(tenant, order)).rejects.toThrow()
        await held.hit()
        await (await written.hit()).responded
        await program.end()
        await unanswered
      },
    }
  }

  async function logOf(tenant: string): Promise<readonly string[]> {
    const log = await readCommittedLog(cluster().bootstrap, topic)
    return log
      .filter(({ key }) => String(key) === tenant)
      .map(({ value, outcome }) => `${JSON.parse(String(value)).order} ${outcome}`)
  }

  test('books an order again whose transaction was aborted behind that of another pod', async () => {
    await makeTopics(cluster().bootstrap, [{ topic, numPartitions: 1 }])
    const [a, b] = await Promise.all([startPod('a'), startPod('b')])
    const [ofA, ofB] = [await a.ownTenant(), await b.ownTenant()]
    await a.dieIn(ofA, 2)
    await b.dieIn(ofB, 2)
    expect(await logOf(ofA)).toEqual(['1 committed', '2 open'])
    const restarted = [await startPod('b'), await startPod('a')]

    for (const tenant of [ofA, ofB]) {
      expect(await restarted[0]?.book(tenant, 2)).toEqual({ order: 2, isRepeated: false })
      expect(await restarted[1]?.book(tenant, 2)).toEqual({ order: 2, isRepeated: true })
      await eventually(async () => expect(await logOf(tenant)).toEqual(['1 committed', '2 aborted', '2 committed']))
    }
  })
})
