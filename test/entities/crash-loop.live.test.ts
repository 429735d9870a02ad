/** A call that ends its owner's process, whose pod is restarted each time. */
import { expect, onTestFinished, test } from 'vitest'
import { defineEntity } from '../../src/entities/index.js'
import { Child } from '../support/child.js'
import { freePort } from '../support/free-ports.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { useLiveClients } from '../support/live.js'
import type { Task } from './programs/fragile.js'

describeWithKafka(
  'a pod that comes back with its member id, address and secret',
  { nodes: 1, transactionVersion: 2 },
  (cluster) => {
    const newClient = useLiveClients(cluster)

    test('dies three times of one call, and then serves again', async () => {
      const [port, fleet, secret] = [
        await freePort(),
        freshName('fragile'),
        'a secret that all pods of this test share',
      ]
      const task: Task = { brokers: cluster().bootstrap.join(), fleet, address: `http://127.0.0.1:${port}`, secret }
      const start = (): Child => {
        const child = Child.start('test/entities/programs/fragile.js', { arguments: [JSON.stringify(task)] })
        onTestFinished(async () => void (await child.kill()))
        return child
      }
      let pod = start()
      await pod.next('serving')
      const methods = { crash: () => undefined, greet: () => 'hello' }
      const entity = defineEntity({ name: fleet, initial: () => ({}), methods })
        .connect({ client: newClient(), secret })
        .get('a')
      const ended = entity.crash().catch((error: unknown) => error)
      for (let deaths = 0; deaths < 3; deaths++) {
        await pod.next('crashing')
        await pod.ended
        pod = start()
      }
      expect(await Promise.race([ended, pod.ended.then(() => 'a fourth death')])).toMatchObject({
        code: 'COMMIT_UNKNOWN',
        message: expect.stringContaining('3 owners'),
      })
      expect(await entity.greet()).toBe('hello')
    })
  },
)
