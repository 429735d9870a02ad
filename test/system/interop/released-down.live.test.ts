/** Rolling deploys and rollbacks of a migration with `down`, between release 0.5.0 and the current build. */
import { setTimeout as delay } from 'node:timers/promises'
import { beforeAll, describe, expect, test } from 'vitest'
import { stateHeader } from '../../../src/format/fleet/state.js'
import { Child } from '../../support/child.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { committedRecords } from '../../support/live-member.js'
import { headerText } from '../../support/raw-log.js'
import { timersRelease } from './older-build.js'
import type { Counts, LoansSetup } from './programs/loans.js'
import { type Build, pathIn, prepareServices } from './service.js'

const program = 'test/system/interop/programs/loans.js'

type Deploy = readonly [Build, LoansSetup['migration']]
const released: Deploy = [timersRelease, 'none']
const withDown: Deploy = ['current', 'up and down']

describe.each(kinds())('$name', ({ kind }) => {
  describeWithKafka('a migration with down', kind, (cluster) => {
    beforeAll(() => prepareServices(timersRelease, program))

    test.for<[string, readonly Deploy[]]>([
      ['is deployed, and rolled back to 0.5.0', [released, withDown, released]],
      ['loses its down, and gets it back', [withDown, ['current', 'up'], withDown]],
      ['replaces the same migration of 0.5.0', [[timersRelease, 'up'], withDown]],
    ])('%s: no update fails, and no timer waits', async ([, deploys], { onTestFinished, signal }) => {
      const [brokers, name] = [cluster().bootstrap, freshName('loans')]
      const pods: Child[] = []
      const loans = new Map<string, Counts>()

      /** Asks one pod after another until one owns the loan. */
      const call = async (entity: string): Promise<void> => {
        for (let attempt = 0; ; attempt++) {
          const { value, code, error } = await (pods[attempt % pods.length] as Child).ask({ entity })
          await delay(50)
          signal.throwIfAborted()
          if (code === 'NOT_OWNER') continue
          expect(error ?? value).toMatchObject({ calls: (loans.get(entity)?.calls ?? 0) + 1 })
          return void loans.set(entity, value as Counts)
        }
      }
      const callAll = () => Promise.all([...loans.keys()].map(call))
      /** Calls all loans during the step. Then creates more, and waits until a timer has rewritten each. */
      const underLoad = async (step: Promise<unknown>): Promise<void> => {
        const isOver = step.then(() => true)
        while (!(await Promise.race([isOver, delay(1, false)]))) await callAll()
        await Promise.all([0, 1, 2, 3].map((index) => call(`loan-${loans.size + index}`)))
        await callAll()
        const before = [...loans]
        while (before.some(([entity, { ticks }]) => loans.get(entity)?.ticks === ticks)) await callAll()
      }
      /** A pod that has refused a state, or has failed a timer, has printed a warning. */
      const end = async (pod: Child): Promise<void> => {
        pod.endInput()
        expect({ ...(await pod.ended), stderr: pod.stderr }).toEqual({ code: 0, signal: null, stderr: '' })
      }

      for (const [build, migration] of deploys) {
        for (let count = 0; count < 2; count++) {
          const pod = Child.start(pathIn(build, program), { arguments: [JSON.stringify({ brokers, name, migration })] })
          onTestFinished(async () => void (await pod.kill()))
          await underLoad(pod.next('joined').then(() => pods.unshift(pod)))
          const [old] = pods.splice(2)
          if (old !== undefined) await underLoad(end(old))
        }
        const records = await committedRecords(brokers, `__coordination_fleet-${name}`)
        const newest = [...loans.keys()].flatMap((entity) => records.findLast(({ key }) => `${key}` === entity) ?? [])
        const shapes = newest.map((record) => JSON.parse(headerText(record, stateHeader) ?? '{}').shape ?? 0)
        expect(shapes).toEqual(Array(loans.size).fill(migration === 'up' ? 1 : 0))
      }
      for (const pod of pods) await end(pod)
    })
  })
})
