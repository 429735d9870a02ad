/** A member's process throws, and another one goes on with its work, at the default lease. */
import { expect, onTestFinished, test } from 'vitest'
import { Child } from '../../support/child.js'
import { tell } from '../../support/form.js'
import { describeOnBothVersions, freshName } from '../../support/kafka-suites.js'
import { makeTopics } from '../../support/topics.js'

/** Without a notice, the work would wait for at least two thirds of the lease of 30 s. */
const beforeExpiryMs = 15_000

describeOnBothVersions('a member that throws', (cluster) => {
  test.each(['shard', 'entity', 'partition'])('passes its %s on before its lease expires', async (kind) => {
    const { bootstrap } = cluster()
    const name = freshName('fleet')
    await makeTopics(bootstrap, [{ topic: name }])
    const start = (memberId: string): Child => {
      const pod = Child.start('test/fleet/programs/throwing-pod.js', {
        arguments: [bootstrap.join(), name, memberId, kind],
      })
      onTestFinished(async () => void (await pod.kill()))
      return pod
    }
    const first = start('first')
    await first.next('works')
    const second = start('second')
    await second.next('joined')
    first.send({})
    const pauseMs = Number((await second.next('works')).at) - Number((await first.next('throws')).at)
    tell(`the ${kind} was written again after ${pauseMs} ms`)
    expect(pauseMs).toBeGreaterThanOrEqual(0)
    expect(pauseMs).toBeLessThan(beforeExpiryMs)
  })
})
