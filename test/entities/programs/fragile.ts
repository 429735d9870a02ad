/** A member that comes back as a pod does, with the same member id, address and secret. Its method `crash` ends it. */
import { writeSync } from 'node:fs'
import { defineEntity } from '../../../src/entities/index.js'
import { CoordinationClient } from '../../../src/index.js'

export interface Task {
  readonly brokers: string
  readonly fleet: string
  readonly address: string
  readonly secret: string
}

const { brokers, fleet, address, secret }: Task = JSON.parse(process.argv[2] ?? '')
const say = (event: string): void => void writeSync(1, `${JSON.stringify({ event })}\n`)

const Fragile = defineEntity({
  name: fleet,
  partitions: 1,
  // The call's deadline must not end it first, even on a slow machine.
  timeoutMs: 600_000,
  idMs: 3_600_000,
  initial: () => ({}),
  methods: {
    crash() {
      say('crashing')
      process.kill(process.pid, 'SIGKILL')
    },
    greet: () => 'hello',
  },
})

const client = new CoordinationClient({ kafka: { brokers }, memberId: 'pod-0' })
await Fragile.serve({ client, address, secret })
say('serving')
