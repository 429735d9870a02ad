/** Pods in processes of their own on real Kafka: requests while one of them leaves, and what the command line shows of them. */
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { endRunningAfterEach, mandate, startMandate } from '../../cli/mandate.js'
import { tell } from '../../support/form.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { makeTopics } from '../../support/topics.js'
import { ask, ownerOf, startPod } from './pods.js'

endRunningAfterEach()

describe.each(kinds())('on $name', ({ kind }) => {
  describeWithKafka('pods', kind, (cluster) => {
    async function pod(name: string, memberId: string) {
      const started = await startPod({ brokers: cluster().bootstrap, name, memberId, leaseMs: 30_000 })
      onTestFinished(async () => void (await started.child.kill()))
      return started
    }

    test('respond to each request while one leaves and still gets its part, and the log has exactly what was confirmed', async () => {
      const name = freshName('pods')
      await makeTopics(cluster().bootstrap, [{ topic: name, numPartitions: 1 }])
      const leaver = await pod(name, 'leaver')
      const tenants = Array.from({ length: 20 }, (_, index) => `tenant-${index}`)
      await Promise.all(tenants.map((tenant) => ownerOf(leaver.address, tenant)))
      const pods = [leaver, ...(await Promise.all([pod(name, 'b'), pod(name, 'c')]))]
      let refusals = 0
      const confirmed = await Promise.all(
        tenants.map(async (tenant, index) => {
          const values: string[] = []
          for (let turn = 0, elsewhere = 0; elsewhere < pods.length; turn++) {
            if (index === 0 && turn === 3) process.kill(leaver.child.pid, 'SIGTERM')
            const { status, body } = await ask(pods[turn % pods.length]?.address ?? '', tenant, 'POST', String(turn))
            expect([200, 503], body).toContain(status)
            if (status === 200) values.push(String(turn))
            else refusals += 1
            if (status === 200 && body !== 'leaver') elsewhere += 1
            await delay(20)
          }
          return values
        }),
      )
      tell(`${confirmed.flat().length} requests were served and ${refusals} refused while a pod left`)
      // The last marker may still be on its way.
      const log = (await readCommittedLog(cluster().bootstrap, name)).filter(({ outcome }) => outcome !== 'aborted')
      const valuesOf = (tenant: string) =>
        log.filter(({ key }) => String(key) === tenant).map(({ value }) => String(value))
      expect(tenants.map(valuesOf)).toEqual(confirmed)
    })

    test('are shown by the command line', async () => {
      const fleet = freshName('shown')
      const environment = { KAFKA_BROKERS: cluster().bootstrap.join() }
      const show = async (...words: string[]) => await mandate(['fleet', 'show', ...words], { environment })
      const { address, child } = await pod(fleet, 'one')
      const entity = 'a/b %2F?#ä\u001b[2J'
      await ownerOf(address, entity)

      const member = {
        memberId: 'one',
        state: 'live',
        address,
        weight: 1,
        owned: 1,
        load: expect.any(Number),
        isSaturated: false,
        bytesPerSecond: expect.any(Number),
        isStranded: false,
        heardAt: expect.any(Number),
      }
      expect(JSON.parse((await show(fleet)).stdout)).toEqual({ schemaVersion: 1, fleet, members: [member] })
      expect((await show(fleet, '-o', 'table')).stdout).toMatch(/^MEMBER .*\none +live +1 +\d+ % +1 +http.* s ago\n$/)
      const shown = await show(fleet, entity)
      const status = { schemaVersion: 1, fleet, entity, owner: 'one', term: expect.any(String), reason: 'placement' }
      expect([shown.code, JSON.parse(shown.stdout)]).toMatchObject([0, status])
      expect(await show(fleet, '\u001b', '-o', 'table')).toMatchObject({
        code: 3,
        stdout: expect.stringMatching(/\\u\{1b\} +vacant/),
      })
      expect(await show(fleet, 'x'.repeat(300))).toMatchObject({ code: 2, stderr: expect.stringContaining('249') })
      expect(await show(fleet, '--topic', fleet, '-o', 'table')).toMatchObject({
        code: 3,
        stdout: 'The fleet has no member.\n',
        stderr: expect.stringContaining('give the same --topic'),
      })

      const watch = startMandate(['fleet', 'watch', fleet], { environment })
      expect(JSON.parse(await watch.line(() => true))).toMatchObject(status)
      process.kill(child.pid, 'SIGTERM')
      expect(JSON.parse(await watch.line((line) => line.includes('vacant')))).toEqual({
        schemaVersion: 1,
        fleet,
        entity,
        state: 'vacant',
      })
    })
  })
})
