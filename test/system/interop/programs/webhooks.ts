/** Serves webhooks whose deliveries fail, until SIGTERM. Only `fleet retry` ends a pause. */
import { defineEntity } from '../../../../src/entities/index.js'
import { CoordinationClient, type GuardedRecord, gracefulShutdown } from '../../../../src/index.js'

const [brokers = '', name = '', url = ''] = process.argv.slice(2)

const Webhook = defineEntity({
  name,
  partitions: 1,
  initial: (): { failed?: unknown } => ({}),
  methods: {
    deliver: async () => void (await fetch(url)),
    queue: (_state, _input, turn) => turn.send(message()),
  },
  retry: { pausesMs: [3_600_000, 3_600_000], giveUp: (state, failed) => void Object.assign(state, { failed }) },
})

function message(): GuardedRecord {
  return Webhook.message('acme').deliver()
}

const client = new CoordinationClient({ kafka: { brokers } })
gracefulShutdown({ client })
await Webhook.serve({ client })
process.stdout.write('{"event":"serving"}\n')
