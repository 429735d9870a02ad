/** The measure of late writes, with rivals that need nothing but Kafka: one whose writes are fenced, and one whose writes are not. */
import { tmpdir } from 'node:os'
import { test } from 'vitest'
import type { Outcome } from '../../../../tools/bench/result.js'
import { lateWrites } from '../../../../tools/bench/rivals/measures.js'
import { rivals } from '../../../../tools/bench/rivals/rivals.js'
import { runSubjects } from '../../../../tools/bench/runner.js'
import { describeWithKafka } from '../../../support/kafka-suites.js'
import { projectRoot } from '../../../support/project-root.js'

const stoppedLeader = 'of 20 writes of a leader that was stopped, replaced and resumed, Kafka accepts'

describeWithKafka(stoppedLeader, { nodes: 1, transactionVersion: 2 }, (cluster) => {
  async function outcomeOf(name: string): Promise<readonly Outcome[]> {
    const index = lateWrites.subjects.findIndex((subject) => subject.name === name)
    const bench = { brokers: cluster().bootstrap, library: projectRoot, shared: tmpdir() }
    return await runSubjects(lateWrites, [{ name, index, bench }], 1, AbortSignal.timeout(300_000))
  }

  test.concurrent('none, if the leader is a member of this library', async ({ expect }) => {
    const { name } = rivals.mandate
    expect(await outcomeOf(name)).toEqual([{ subject: name, samples: [0] }])
  })

  test.concurrent('all, if the leader is a consumer with a plain producer', async ({ expect }) => {
    const { name } = rivals.plainGroup
    expect(await outcomeOf(name)).toEqual([{ subject: name, samples: [20] }])
  })
})
