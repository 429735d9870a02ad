/** The runbook's `jq` program, on lines in the format of `kafka-topics.sh --describe`. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'

test('the runbook saves all replicas of each partition, also during a reassignment', () => {
  const page = readFileSync(projectPath('docs/operations/stale-replicas.md'), 'utf8')
  const program = /jq -Rn '([^']+)'/.exec(page)?.[1] ?? ''
  const topic = '__coordination_state'
  const input = [
    `Topic: ${topic}\tPartitionCount: 3\tReplicationFactor: 3\tConfigs: min.insync.replicas=2`,
    `\tTopic: ${topic}\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2\tElr: \tLastKnownElr: `,
    `\tTopic: ${topic}\tPartition: 1\tLeader: 2\tReplicas: 2,1,4,3\tIsr: 1,2,3\tAdding Replicas: 4\tRemoving Replicas: 3`,
    `\tTopic: ${topic}\tPartition: 2\tLeader: 1\tReplicas: 3,1,2\tIsr: 1,2\tAdding Replicas: 3\tRemoving Replicas: `,
  ].join('\n')
  expect(JSON.parse(execFileSync('jq', ['-Rn', program], { input, encoding: 'utf8' }))).toEqual({
    version: 1,
    partitions: [
      { topic, partition: 0, replicas: [1, 2, 3] },
      { topic, partition: 1, replicas: [2, 1, 4, 3] },
      { topic, partition: 2, replicas: [3, 1, 2] },
    ],
  })
})
