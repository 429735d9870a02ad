/** A member with exit notices that wants one shard and one entity. It throws at its first line of input. */
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'

const [brokers = '', name = '', memberId = '', kind] = process.argv.slice(2)
const say = (event: string): void => console.log(JSON.stringify({ event, at: Date.now() }))
process.stdin.once('data', () => {
  say('throws')
  throw new Error('a bug')
})

const client = new CoordinationClient({ kafka: { brokers: brokers.split(',') }, memberId, exitNotice: true })
const durable = kind === 'partition' ? { initial: () => ({}), partitions: 1 } : undefined
const placement = durable && 'partition'
const fleet = new Fleet({
  client,
  name,
  address: `http://${memberId}.invalid`,
  idleMs: 600_000,
  durable,
  placement,
  exitNotice: true,
})
await fleet.join()
say('joined')
if (kind === 'shard')
  await fleet.lead('set', 1, async (shard) => {
    await shard.send({ topic: name, messages: [{ value: memberId }] })
    say('works')
    await once(shard.signal, 'abort')
  })
else
  for (;;) {
    const entity = await fleet.open('acme').catch(() => setTimeout(100))
    if (entity === undefined) continue
    await entity.send({ topic: name, messages: [{ value: memberId }] })
    say('works')
    await once(entity.signal, 'abort')
    await entity.close()
  }
