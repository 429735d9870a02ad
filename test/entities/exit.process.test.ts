/** A process that serves or calls entities exits after `client.close()`: no listener, connection or timer remains. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { projectRoot } from '../support/project-root.js'

// The deadline of the waiting call is an hour away, and the lease is long, so the process cannot exit by outlasting a timer.
const program = `
import { CoordinationClient } from 'mandate'
import { defineEntity } from 'mandate/entities'
import { MemoryCluster } from 'mandate/testing'

let begin
const begun = new Promise((resolve) => { begin = resolve })
const Counter = defineEntity({
  name: 'counters', partitions: 1, timeoutMs: 3_600_000, idMs: 86_400_000,
  initial: () => ({ count: 0 }),
  methods: { add: (state) => ++state.count, hang: () => new Promise(() => begin()) },
})
const kafka = new MemoryCluster()
const [owner, caller] = ['owner', 'caller'].map((memberId) => new CoordinationClient({ kafka, memberId, leaseMs: 900_000 }))
await Counter.serve({ client: owner })
const counters = Counter.connect({ client: caller })
const waiting = counters.get('a').hang().catch(({ code }) => code)
const count = await counters.get('b').add()
await begun
await caller.close()
await owner.close({ timeoutMs: 1_000 })
console.log(JSON.stringify([count, await waiting]))
`

test('a process exits when its clients have closed, even with a call in flight', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], {
    cwd: projectRoot,
    timeout: 120_000,
    killSignal: 'SIGKILL',
  })
  expect(JSON.parse(stdout)).toEqual([1, 'COMMIT_UNKNOWN'])
})
