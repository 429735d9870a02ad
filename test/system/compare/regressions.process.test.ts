/** The comparison finds the known regressions between releases 2.0 and 3.0, and replays what it prints. */
import { expect, test } from 'vitest'
import { compare } from './compare.js'

const releases = '--older 8592ab83 --newer 12fc580c'

test.each([
  ['batches that stay small', 'finishS', 'feature=read/shards,cost=keys,maxMessages=default'],
  [
    'shards that crowd into one process',
    'largestShare',
    'feature=shards,restS=90,signal=ignored,trouble=outage:45,replicas=6,partitions=36,maxMessages=100,secondTrouble=none,load=steady,minutes=3,cost=none,secondCost=none,leaseMs=10000',
  ],
  [
    'kept slots, which take twice the commits',
    'requestsPerS',
    'feature=entities,concurrency=4,cost=spiky:3,load=backlog,secondCost=none,replicas=1,trouble=upstream-dies,secondTrouble=none,roundTripMs=5,innerCall=false,minutes=3',
  ],
  [
    'a skipped record that stops its writer',
    'finishS',
    'feature=poller,maxMessages=1,habit=skips,trouble=refused:future',
  ],
  [
    'a run that one deploy gives up',
    'finishS',
    'feature=job,shutdown=none,trouble=deploy:oldest-first,replicas=6/7,paceS=40,load=backlog,minutes=3,progress=database',
  ],
])('finds %s', async (_, measure, filter) => {
  const { code, output } = await compare(`${releases} --seed 1 --draws 4 --only ${filter}`)
  expect([code, output]).toEqual([1, expect.stringContaining(`  ${measure}: `)])
})

test('passes an intended difference', async () => {
  const filter =
    'feature=read,cost=none,secondCost=none,restS=90,maxMessages=default,load=backlog,habit=throws,trouble=kill'
  const { code, output } = await compare(
    `${releases} --seed 1 --draws 1 --story --only ${filter},progressTimeoutMs=default`,
  )
  const [older = 0, newer = 0] = [...output.matchAll(/"finishS":([\d.]+)/g)].map(([, seconds]) => Number(seconds))
  expect([code, newer > 2 * older]).toEqual([0, true])
})

test('the printed command gives the same figures again', async () => {
  const first = await compare(
    `${releases} --seed 1 --draws 1 --only feature=read,cost=keys:8,maxMessages=default,load=backlog,restS=0,secondCost=none,partitions=1,habit=throws,trouble=kill,secondTrouble=none`,
  )
  const [, figures = '', flags = ''] = /fails:\n(.*) {2}npm run compare -- ([^\n]*)/s.exec(first.output) ?? []
  expect(figures).toContain('finishS')
  expect((await compare(flags)).output).toContain(`fails:\n${figures}`)
})

test.each([
  ['--only feature=cron', "no choice 'cron'; give one of worker"],
  ['--draws 0', "--draws is '0'; give a whole number"],
  ['--older nowhere', "'nowhere' is no commit"],
])('refuses %s', async (flags, message) => {
  expect(await compare(flags)).toEqual({ code: 2, output: expect.stringContaining(message) })
})
