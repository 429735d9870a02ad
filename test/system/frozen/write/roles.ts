/** Writes what needs no fleet: roles, checkpoints, runs of jobs, a leader's positions, and the lease store. */
import { longestMs } from '../frozen-data.js'
import { forEver, until, type Writer, withInput } from './writer.js'

/** One term that is resigned, and one whose leader dies while a standby waits. */
export async function writeRole(writer: Writer): Promise<void> {
  const role = writer.name('role')
  const first = await writer.client('first').acquire(role)
  await first.resign()
  const leader = writer.client('second')
  const second = await leader.acquire(role)
  await second.renew()
  if (writer.stores('checkpoints')) await second.note(`Zürich → ${writer.version}`)
  void writer.client('standby').acquire(role)
  await until(async () => (await leader.describe(role)).roster.some(({ memberId }) => memberId.endsWith('standby')))
  writer.report('first term', first.term)
  writer.report('second term', second.term)
  writer.report('second token', second.token)
}

/** A term of which only renewals are left. The cleaner is off, so the first records are deleted by hand. */
export async function writeRenewals(writer: Writer): Promise<void> {
  const name = writer.name('renewals')
  const client = writer.client('renewer', { topic: name, partitions: 1 })
  const leadership = await client.acquire(name)
  writer.report('renewed term', leadership.term)
  if (writer.stores('termStart')) writer.report('began at', (await client.describe(name)).beganAt)

  const admin = writer.kafka.admin()
  await admin.connect()
  const [{ high = '' } = {}] = await admin.fetchTopicOffsets(name)
  await leadership.renew()
  const setPolicy = (value: string) => {
    const configEntries = [
      { name: 'cleanup.policy', value },
      { name: 'message.timestamp.type', value: 'LogAppendTime' },
    ]
    return admin.alterConfigs({ validateOnly: false, resources: [{ type: 2, name, configEntries }] })
  }
  await setPolicy('compact,delete')
  await until(() => admin.deleteTopicRecords({ topic: name, partitions: [{ partition: 0, offset: high }] }))
  await setPolicy('compact')
}

/** A lease that outlasts the test. From the release with exit notices on, a second one that ends with the process. */
export async function writeLongLeases(writer: Writer): Promise<void> {
  const leaseMs = 900_000
  await writer.client('silent', { leaseMs }).acquire(writer.name('held'))
  if (!writer.stores('exitNotices')) return
  const { term } = await writer.client('exiting', { leaseMs, exitNotice: true }).acquire(writer.name('exited'))
  writer.report('exited term', term)
}

/** The first run is done, the second fails, and the process dies in the third. */
export function writeJob(writer: Writer): Promise<void> {
  const outcomes = ['done', 'failed', 'interrupted']
  return new Promise((resolve, reject) => {
    const job = async (_leadership: unknown, { dueAt }: { readonly dueAt: number }): Promise<void> => {
      const outcome = outcomes.shift()
      writer.report(`${outcome} run`, dueAt)
      if (outcome === 'failed') throw new Error('This run fails on purpose')
      if (outcome === 'done') return
      resolve()
      await forEver()
    }
    writer.client('scheduler').schedule(writer.name('job'), '* * * * * *', job).catch(reject)
  })
}

/** A yearly job whose first attempt has failed, and waits for its retry. */
export async function writeRetriedJob(writer: Writer): Promise<void> {
  const [client, job] = [writer.client('retrier'), writer.name('retried-job')]
  // The job must lead before it is due, also on a slow machine.
  const due = new Date(Date.now() + 30_000)
  const cron = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} ${due.getUTCDate()} ${due.getUTCMonth() + 1} *`
  const fail = (): Promise<void> => Promise.reject(new Error('This attempt fails on purpose'))
  const scheduled = client.schedule(job, cron, fail, { onError: 'retry' })
  const failed = await until(async () => (await client.runs(job)).find(({ outcome }) => outcome === 'failed') ?? false)
  writer.report('retried run', failed === false ? undefined : failed.dueAt)
  await Promise.all([client.close(), scheduled])
}

/** A job that is due each second. Its first pause has skipped due times, and its second one lasts. */
export async function writePausedJob(writer: Writer): Promise<void> {
  const [client, job] = [writer.client('pauser'), writer.name('paused-job')]
  const scheduled = client.schedule(job, '* * * * * *', async () => undefined)
  const obey = (order: 'pause' | 'resume') => until(async () => (await client[order](job)).outcome === 'confirmed')
  await obey('pause')
  // A pause that ends before the next due time skips nothing.
  await until(async () => ((await client.runs(job))[0]?.dueAt ?? Number.POSITIVE_INFINITY) < Date.now() - 2_000)
  await obey('resume')
  await obey('pause')
  const runs = await client.runs(job)
  writer.report('paused at', runs[0]?.pausedAt)
  writer.report('last skipped', runs.findLast(({ reason }) => reason === 'paused')?.lastDueAt)
  await Promise.all([client.close(), scheduled])
}

/** A yearly job whose extra run has failed. The request to repeat that run waits for a leader. */
export async function writeTriggeredJob(writer: Writer): Promise<void> {
  const [client, job] = [writer.client('triggered'), writer.name('triggered-job')]
  const cause = Object.assign(new Error('Zürich is closed'), { code: 'ECONNREFUSED' })
  const fail = (): Promise<void> => Promise.reject(new TypeError('This run fails on purpose', { cause }))
  const scheduled = client.schedule(job, '@yearly', fail, { storeErrorText: true })
  await until(async () => (await client.trigger(job, { id: 'served' })).outcome === 'begun')
  const failed = await until(async () => (await client.runs(job)).find(({ outcome }) => outcome === 'failed') ?? false)
  writer.report('triggered run', failed === false ? undefined : failed.dueAt)
  await Promise.all([client.close(), scheduled])
  const { outcome } = await writer.client('operator').trigger(job, { due: 'failed', id: 'waiting', waitMs: 1 })
  if (outcome !== 'unconfirmed') throw new Error(`The request that should wait is ${outcome}`)
}

/** Two groups have read a, b and c. The test deletes Kafka's offsets of the second. */
export function writeLeaderPositions(writer: Writer): Promise<void> {
  const topic = writer.name('leader-input')
  return withInput(writer, topic, async () => {
    const leadership = await writer.client('reader').acquire(writer.name('reader'))
    for (const groupId of ['leader-offsets', 'leader-positions'].map(writer.name)) {
      for await (const { messages, offsets } of leadership.read(topic, { groupId, from: 'earliest' })) {
        await leadership.send([], { offsets })
        if (String(messages.at(-1)?.value) === 'c') break
      }
    }
  })
}

/** A node holds partition 7, and has released partition 8. */
export async function writeLeaseStore(writer: Writer): Promise<void> {
  const store = new writer.library.LeaseStore({ client: writer.client('store') })
  const group = writer.name('billing')
  await store.heartbeat(writer.name('shop'), 'node-a', 'http://node-a:3000', longestMs, [group])
  writer.report('released epoch', (await store.acquire(group, 8, 'node-a', longestMs))?.epoch)
  await store.release(group, 8, 'node-a')
  writer.report('held epoch', (await store.acquire(group, 7, 'node-a', longestMs))?.epoch)
}
