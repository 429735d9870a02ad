import { expect, test } from 'vitest'
import { readableRuns } from '../../src/cli/readable-runs.js'
import { encodeNotesKey } from '../../src/format/notes/key.js'
import { rolePartition } from '../../src/index.js'
import { fakeLeadership } from '../../src/testing/index.js'
import { clock, cluster } from '../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../support/memory-processes.js'

const topic = '__coordination_notes'

useProcesses()

const requestsOfNotes = {
  when: (arrived: object) =>
    JSON.stringify(arrived, (_, value) => (typeof value === 'bigint' ? 0 : value)).includes(topic),
  times: 1_000,
}

test('a client that uses no notes never names their topic', async () => {
  const { treated } = cluster.rule(requestsOfNotes, { do: 'delay', ms: 1 })
  const { client } = startProcess('a')
  await clock.settle(client.acquire('orders'))
  await clock.settle(Promise.all([client.describe('orders'), client.watch().next(), client.prepareTopic()]))
  expect(treated).toHaveLength(0)
  expect(await clock.settle(client.runs('orders'))).toEqual([])
  expect(treated).toHaveLength(1)
})

test('a watch that began before the topic was made tells each note, and no unfenced record', async () => {
  const leadership = await clock.settle(startProcess('a').client.acquire('orders'))
  const { client } = startProcess('observer')
  const watch = client.watch(undefined, { notes: true })
  expect((await clock.settle(watch.next())).value).not.toHaveProperty('note')
  for (const text of ['first', '']) {
    await clock.settle(leadership.note(text))
    const { value } = await clock.settle(watch.next())
    expect(JSON.parse(JSON.stringify(value)).note).toEqual({ text, memberId: 'a', term: String(leadership.term) })
  }
  const key = encodeNotesKey({ kind: 'note', role: leadership.role })
  cluster.append(topic, rolePartition('orders', 16), {
    records: [{ key, value: null, headers: [], timestamp: 0n }],
  })
  expect((await clock.settle(client.describe('orders', { notes: true }))).note?.text).toBe('')
  expect(await clock.settle(client.describe('orders'))).not.toHaveProperty('note')
})

test('a note whose commit a crash prevented does not count', async () => {
  const member = startProcess('a')
  const leadership = await clock.settle(member.client.acquire('orders'))
  await clock.settle(leadership.note('committed'))
  cluster.rule({ api: 'EndTxn' }, { do: 'drop' })
  leadership.note('open').catch(() => undefined)
  await clock.advance(100)
  killProcess(member)
  const next = await clock.settle(startProcess('b').client.acquire('orders'))
  expect(await clock.settle(next.lastNote())).toEqual({ text: 'committed', memberId: 'a', term: leadership.term })
})

test('a topic with wrong settings is refused, and verify names it', async () => {
  cluster.createTopic(topic, { partitions: 3 })
  const { client } = startProcess('a')
  await expect(clock.settle(client.prepareTopic({ notes: true }))).rejects.toMatchObject({ code: 'TOPIC', topic })
  expect(await clock.settle(client.verify())).toContainEqual(
    expect.objectContaining({ code: 'partition-count', topic }),
  )
  expect((await clock.settle(readableRuns(client, 'orders', 5_000))).problem).toContain(topic)
})

test('the command line and the console do without rights to the topic', async () => {
  const topicAuthorizationFailed = 29
  cluster.rule(requestsOfNotes, { do: 'answer', errorCode: topicAuthorizationFailed })
  const { client } = startProcess('a')
  await expect(clock.settle(client.runs('orders'))).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  expect(await clock.settle(readableRuns(client, 'orders', 5_000))).toEqual({ runs: [] })
})

test('a fake leadership keeps notes in call order, and refuses bad and late ones', async () => {
  const leadership = fakeLeadership({ role: 'orders', term: 7 })
  expect(await leadership.lastNote()).toBeUndefined()
  for (const bad of ['é'.repeat(32_769), '\ud800', { cursor: 1 }]) {
    await expect(leadership.note(bad as string)).rejects.toMatchObject({ code: 'CONFIG', option: 'text' })
  }
  await Promise.all(['one', 'two'].map((text) => leadership.note(text)))
  expect(await leadership.lastNote()).toEqual({ text: 'two', memberId: 'fake', term: 7n })
  expect(leadership.committed).toEqual([])
  leadership.lose()
  await expect(leadership.note('late')).rejects.toMatchObject({ code: 'FENCED' })
})
