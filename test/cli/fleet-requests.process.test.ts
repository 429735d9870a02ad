/** The output of `mandate fleet drain`, `move` and `plan` where a request does not do what an operator may expect. */
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { MemoryCluster, startDevBroker } from '../../src/testing/index.js'
import { nameIn, partitions } from '../fleet/partitions/pods.js'
import { unmeasuredRuntime } from '../support/unmeasured-runtime.js'
import { endRunningAfterEach, mandate, startMandate } from './mandate.js'

endRunningAfterEach()

async function stage() {
  const kafka = new MemoryCluster()
  const broker = await startDevBroker({ cluster: kafka })
  onTestFinished(() => broker.close())
  const join = async (memberId: string, finish: () => Promise<void> = async () => undefined): Promise<Fleet> => {
    const client = new CoordinationClient({ kafka, memberId, runtime: unmeasuredRuntime })
    onTestFinished(() => client.close({ timeoutMs: 0 }))
    const member = new Fleet({ client, name: 'tenants', idleMs: 600_000, finish })
    await member.join()
    return member
  }
  const fleet = (subcommand: string, ...words: string[]) =>
    mandate(['fleet', subcommand, 'tenants', ...words, '-b', broker.bootstrap.join(), '-o', 'table'])
  return { join, fleet, kafka, brokers: broker.bootstrap.join() }
}

test('drain warns of an id that is no member and of the last member, and show tells a drain for good', async () => {
  const { join, fleet } = await stage()
  await (await join('one', () => new Promise(() => undefined))).open('acme')
  expect((await fleet('drain', 'onw', '--for-good')).stderr).toContain('"onw" is not a member')
  expect((await fleet('drain', 'one', '--for-good', '--stop-serving')).stderr).toContain('nobody takes over')
  expect((await fleet('show')).stdout).toContain('one is being decommissioned')
})

test('drain refuses the last member without a choice, and two choices', async () => {
  const { join, fleet } = await stage()
  const one = await join('one')
  const plain = await fleet('drain', 'one', '--wait-ms', '3000')
  expect([plain.code, plain.stderr]).toEqual([2, expect.stringMatching(/pass --keep-serving.*pass --stop-serving/)])
  const both = await fleet('drain', 'one', '--keep-serving', '--stop-serving')
  expect([both.code, both.stderr]).toEqual([2, expect.stringContaining('--keep-serving and --stop-serving cannot')])
  expect(await one.members()).toMatchObject([{ state: 'live' }])
})

test.each([[['--stop-serving']], [['--stop-serving', '--for-good']]])(
  'drain %j of the last member ends with 0, and says that nobody serves',
  async (flags) => {
    const { join, fleet, brokers } = await stage()
    await join('one')
    const words = ['fleet', 'drain', 'tenants', 'one', ...flags, '--wait-ms', '60000', '-b', brokers]
    const json = await mandate(words)
    expect([json.code, JSON.parse(json.stdout)]).toMatchObject([0, { done: true, unserved: 'the entities' }])
    await join('two')
    const text = await fleet('drain', 'two', ...flags, '--wait-ms', '60000')
    expect([text.code, text.stdout]).toEqual([
      0,
      expect.stringContaining('It is drained, and nobody serves the entities'),
    ])
    expect((await fleet('show')).stdout).toContain(flags.length === 1 ? 'Nobody serves the entities' : 'gone')
  },
)

test('drain warns of the last member even if the request is never written', async () => {
  const { join, fleet, kafka } = await stage()
  const one = await join('one')
  kafka.rule(
    { when: ({ request }) => request.api === 'Produce' && request.transactionalId === null, times: Infinity },
    { do: 'answer', errorCode: 29 },
  )
  const { code, stderr } = await fleet('drain', 'one', '--stop-serving')
  expect(stderr).toContain('no other live member, so nobody takes over')
  expect([code === 0, one.health().isReady]).toEqual([false, true])
})

test('drain --keep-serving is not done until another member has joined', async () => {
  const { join, fleet } = await stage()
  await (await (await join('one')).open('acme')).close()
  const { code, stdout, stderr } = await fleet('drain', 'one', '--keep-serving', '--wait-ms', '500')
  expect([code, stdout]).toEqual([4, expect.stringContaining('it is live and owns 1')])
  expect(stderr).toContain('keeps serving until')
  await join('two')
  expect((await fleet('drain', 'one', '--keep-serving', '--wait-ms', '60000')).code).toBe(0)
})

test('drain --cancel lifts the decommission of a mistyped id', async () => {
  const { join, fleet } = await stage()
  await join('one')
  expect((await fleet('drain', 'onw', '--for-good')).code).toBe(0)
  const { code, stdout } = await fleet('drain', 'onw', '--cancel', '--wait-ms', '60000')
  expect([code, stdout]).toEqual([
    0,
    expect.stringContaining('onw is no longer decommissioned, and may join again. Done.'),
  ])
  await join('onw')
})

test('forget says that a role which never was had nothing', async () => {
  const { kafka, brokers } = await stage()
  const client = new CoordinationClient({ kafka })
  await client.lead('report', (leadership) => leadership.note('page 3').then(() => true))
  await client.close()
  const { code, stderr } = await mandate(['forget', 'reprot', '-b', brokers])
  expect([code, stderr]).toEqual([0, expect.stringContaining('There was nothing to remove')])
})

test('leftovers lists a bar, and prune removes it only with --bars', async () => {
  const { join, fleet } = await stage()
  await join('one')
  await fleet('drain', 'old', '--for-good')
  expect((await fleet('leftovers')).stdout).toMatch(/^bar +old$/m)
  expect((await fleet('prune')).stdout).toContain('Nothing was removed')
  expect(await fleet('prune', '--bars')).toMatchObject({ code: 0, stdout: expect.stringMatching(/^bar +1$/m) })
  expect((await fleet('leftovers')).stdout).toContain('no orphaned records')
})

test('plan warns of a fleet without members', async () => {
  const { fleet } = await stage()
  expect((await fleet('plan')).stderr).toContain('has no member')
})

test('move without a target is done when another member owns the entity', async () => {
  const { join, fleet } = await stage()
  await (await (await join('one')).open('acme')).close()
  const two = await join('two')
  const { code } = await fleet('move', 'acme', '--wait-ms', '3600000')
  expect([code, (await two.describe('acme')).owner]).toEqual([0, 'two'])
})

test.each([[['two']], [[]]])('move to %j stops waiting when nobody has taken the entity', async (target) => {
  const { join, fleet } = await stage()
  const one: Fleet = await join('one', async () => {
    await two.leave()
    await one.members()
  })
  await (await one.open('acme')).close()
  const two = await join('two')
  const { code, stdout } = await fleet('move', 'acme', ...target, '--wait-ms', '3600000')
  expect([code, stdout]).toEqual([4, expect.stringContaining('Not done: nobody owns it, so the request has expired')])
})

test('in a fleet that is owned by partition, show, watch and move name the partition of an entity', async () => {
  const { fleet, kafka, brokers } = await stage()
  const join = async (memberId: string) => {
    const client = new CoordinationClient({ kafka, memberId, runtime: unmeasuredRuntime })
    onTestFinished(() => client.close({ timeoutMs: 0 }))
    const durable = { initial: () => ({}), partitions }
    const member = new Fleet({ client, name: 'tenants', placement: 'partition', durable })
    await member.join()
    return member
  }
  const name = nameIn(3)
  await (await (await join('one')).open(name)).close()
  const watch = startMandate(['fleet', 'watch', 'tenants', name, '-b', brokers, '-o', 'table'])
  await watch.line((line) => line.includes('partition 3, owner one'))
  await join('two')
  await watch.line((line) => line.includes('partition 3, owner two'))
  expect(await fleet('move', name, '--wait-ms', '60000')).toMatchObject({
    code: 0,
    stdout: `two was asked to hand the partition 3, with ${name} and all its other entities, to another member. Done.\n`,
    stderr: '',
  })
  const [entity, members] = await Promise.all([fleet('show', name), fleet('show')])
  expect(entity).toMatchObject({ code: 0, stdout: expect.stringMatching(`PARTITION.*\\n${name} +3 +\\w+ +one `) })
  expect(members.stdout).toMatch(/^one +live +\d partitions /m)
})

test('drain decides without the probe that show uses', async () => {
  const { join, fleet, kafka } = await stage()
  await join('one')
  const asked = new Set<string>()
  kafka.rule({ when: ({ request }) => !asked.add(request.api) }, { do: 'drop' })
  const { code } = await fleet('drain', 'one', '--cancel', '--wait-ms', '60000')
  expect([code, asked.has('ListTransactions')]).toEqual([0, false])
  await fleet('show')
  expect(asked).toContain('ListTransactions')
})
