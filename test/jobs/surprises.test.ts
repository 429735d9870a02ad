/** What a job's author is told when it would run at other times than meant: dialects, zones, and a clock that was ahead. */
import fc from 'fast-check'
import { beforeEach, describe, expect, test } from 'vitest'
import type { ScheduleOptions } from '../../src/index.js'
import { parseCron } from '../../src/jobs/cron.js'
import { TimeZone } from '../../src/jobs/time-zone.js'
import { warningsTo } from '../support/logger.js'
import { clock } from '../support/memory.js'
import { startProcess, useProcesses } from '../support/memory-processes.js'

const minute = 60_000
const day = 1_440 * minute
let warnings: string[]
let infos: object[]
let ran: string[]

function member(id: string) {
  const logger = { ...warningsTo(warnings), info: (fields: object) => infos.push(fields) }
  return startProcess(id, { logger, leaseMs: 900_000 }).client
}

async function start(cron: string, options: ScheduleOptions = {}, id = 'a') {
  const client = member(id)
  const job = async (_: unknown, { dueAt }: { dueAt: number }) =>
    void ran.push(new Date(dueAt).toISOString().slice(8, 16))
  void client.schedule('job', cron, job, options)
  await clock.advance(5_000)
  return client
}

useProcesses()
beforeEach(() => {
  clock.stepWall(Date.parse('2027-03-26T10:15Z') - clock.wallNow())
  warnings = []
  infos = []
  ran = []
})

test.each([
  ['0 9 1 * */1', 'UTC', 12],
  ['0 0 1-7 * */7', 'UTC', 12],
  ['0 0 0 1-7 * +MON', 'UTC', 12],
  ['0 2-14/12 * * *', 'Europe/Berlin', 730],
  ['0 0 2/12 * * ?', 'Europe/Berlin', 730],
  ['30 23 * * *', 'America/Nuuk', 365],
  [' @daily ', 'America/Havana', 365],
  ['30  2  *  *  *', 'Europe/Berlin', 365],
  ['0 0 */31 * MON', 'UTC', 3],
  ['@daily', 'America/Havana', 365],
])('%s in %s is due %i times in 2027', async (cron, zone, wanted) => {
  const nextDue = await parseCron(cron, zone)
  let count = 0
  for (let at = nextDue(Date.UTC(2027, 0) - 1); at < Date.UTC(2028, 0); at = nextDue(at)) count++
  expect(count).toBe(wanted)
})

test('@hourly keeps its pace in the hour that comes twice', async () => {
  const nextDue = await parseCron('@hourly', 'Europe/Berlin')
  expect(nextDue(Date.parse('2027-10-31T00:00Z'))).toBe(Date.parse('2027-10-31T01:00Z'))
})

test('the next three due times are logged, and a sound schedule gives no warning', async () => {
  await start('0 30 2 ? * *', { timeZone: 'Europe/Berlin' })
  const next = ['2027-03-27T02:30:00+01:00', '2027-03-28T03:00:00+02:00', '2027-03-29T02:30:00+02:00']
  expect(infos).toContainEqual(expect.objectContaining({ event: 'scheduled', role: 'job', next }))
  expect(warnings).toEqual([])
})

test.each([
  ['0 12 * * ? *', '0 12 * * *'],
  ['0/15 * * * ? *', '0/15 * * * *'],
  ['0 8 ? * 2-6 *', '0 8 * * MON-FRI'],
  ['0 6 1 * ? *', '0 6 1 * *'],
  ['0 0 12 ? * 2', '0 0 12 * * MON'],
  ['0 0 12 ? * 2', '0 0 12 * * TUE'],
  ['0 0 9 ? * 1-5', '0 0 9 * * SUN-THU'],
  ['0 0 9 ? * 5-7', '0 0 9 * * FRI-SUN'],
  ['0 0 12 ? * 6-2', '0 0 12 * * FRI,SAT,SUN,MON'],
  ['0 0 12 ? * 6-2', '0 0 12 * * SAT,SUN,MON,TUE'],
  ['0 12 ? * fri-tue/2 *', '0 12 * * FRI,SUN,TUE'],
  ['0 12 ? * 1-1 *', "0 12 * * SUN'"],
  ['TZ=UTC 0 12 * * ? *', '0 12 * * *'],
  ['0 0 9 ? * MON,6', '0 0 9 * * MON,FRI'],
  ['0 0 9 ? * 6L', '0 0 9 * * FRIL'],
  ['0 0 9 ? * 6#3', '0 0 9 * * FRI#3'],
  ['0 0 9 ? * L', '0 0 9 * * SAT'],
  ['0 18 ? * MON-FRI *', '0 18 * * MON-FRI'],
  ['cron(15 10 ? * 6L 2027)', '15 10 * * FRIL'],
  ['0 15 10 ? * 3#2 *', '0 15 10 * * TUE#2'],
  ['CRON_TZ=Asia/Tokyo 0 3 * * *', "0 3 * * *', and give 'Asia/Tokyo' as timeZone"],
  ['TZ=UTC @daily', "@daily', and give 'UTC' as timeZone"],
])('%s is refused with an expression that works', async (cron, meant) => {
  await expect(parseCron(cron)).rejects.toMatchObject({ code: 'CONFIG', message: expect.stringContaining(`'${meant}`) })
  await expect(parseCron(meant.replace(/'.*/, ''))).resolves.toBeTypeOf('function')
})

test.each([
  [' cron( 0  8 ? * l * ) ', /AWS's form.*'0 8 \* \* SAT'\)$/],
  ['0 0 12 ? * 2', /'0 0 12 \* \* MON' if the line is from Quartz.*'0 0 12 \* \* TUE' if 1 is Monday/],
  ['0 0 8 ? * 1/2,7 2030', /Quartz's form.*'0 0 8 \* \* SUN\/2,SAT', which is due in every year and not only in 2030/],
  ['0 8 ? * 4,5,12 *', /AWS's form.*leave out the year.*: 12/],
  ['0 8 31 2 ? *', /AWS's form.*a date that exists/],
  ['TZ=EST 0 3 * * *', /but not this one.*'America\/New_York'/],
  [' TZ="Asia/Tokyo"  0 3 * * * ', /write '0 3 \* \* \*', and give 'Asia\/Tokyo' as/],
])('%j is translated', async (cron, hint) => {
  await expect(parseCron(cron)).rejects.toThrow(hint)
})

/** Empty if the expression is accepted. */
const refusalOf = (cron: string, zone?: string): Promise<string> =>
  parseCron(cron, zone).then(
    () => '',
    (error: Error) => error.message,
  )

/** The quoted texts that follow the words with which a refusal advises. */
const advisedIn = (refusal: string, words: string): string[] =>
  [...refusal.matchAll(new RegExp(`(?:${words}) '([^']*)'`, 'g'))].map(([, text = '']) => text)

test.each(['0 ? * * *', '0 0 8 * * ?', '0 0 0 8 ? * 2 *'])('%s is not taken for another dialect', async (cron) => {
  expect(await refusalOf(cron)).not.toMatch(/AWS|Quartz/)
})

test('each line and zone that a refusal advises is accepted', async () => {
  const number = (max: number) => fc.integer({ min: 0, max }).map(String)
  const field = (value: fc.Arbitrary<string>, ...suffixes: string[]) => {
    const range = fc.tuple(value, value).map((ends) => ends.join('-'))
    const item = fc.tuple(fc.oneof(value, range), fc.constantFrom('', '', '', '/2', ...suffixes))
    return fc.array(item, { minLength: 1, maxLength: 2 }).map((items) => items.map((one) => one.join('')).join())
  }
  const mostly = (usual: string, other: fc.Arbitrary<string>) =>
    fc.oneof({ weight: 4, arbitrary: fc.constant(usual) }, other)
  const weekday = field(fc.oneof(number(8), fc.constantFrom('SUN', 'mon', 'FRI', 'Saturday')), 'L', '#2', '#6', '/9')
  const days = fc.oneof(
    fc.tuple(fc.constant('?'), mostly('*', field(number(13))), weekday),
    fc.tuple(fc.constantFrom('1', '31', 'L', '28-3'), fc.constantFrom('*', '2', 'NOV-FEB'), fc.constant('?')),
  )
  const zone = fc.constantFrom('Asia/Tokyo', 'UTC', 'EST', 'BST', 'JST', 'SystemV/EST5', 'Berlin', '')
  const prefix = mostly(
    '',
    zone.map((name) => `CRON_TZ=${name} `),
  )
  const time = fc.tuple(fc.constantFrom('0', '0 0'), mostly('12', field(number(24))))
  let advised = 0
  const property = fc.asyncProperty(
    prefix,
    time,
    days,
    fc.constantFrom('', ' *', ' 2030'),
    async (zoned, at, on, year) => {
      const refusal = await refusalOf(`${zoned}${[...at, ...on].join(' ')}${year}`)
      const lines = advisedIn(refusal, 'write|mean|Sunday, or')
      advised += lines.length
      for (const line of lines) expect(await refusalOf(line)).toBe('')
      for (const name of advisedIn(refusal, 'give|name, such as')) expect(await refusalOf('@daily', name)).toBe('')
    },
  )
  await fc.assert(property, { seed: 1, numRuns: 1_000 })
  expect(advised).toBeGreaterThan(200)
})

test("the advice for each of Quartz's ranges of weekdays is due on the days of that range", async () => {
  const sunday = Date.parse('2027-03-28T00:00Z')
  for (let from = 1; from <= 7; from++)
    for (let to = 1; to <= 7; to++) {
      const [line = ''] = advisedIn(await refusalOf(`0 0 12 ? * ${from}-${to}`), 'write')
      const nextDue = await parseCron(line)
      const week = [1, 2, 3, 4, 5, 6, 7]
      const due = week.filter((number) => nextDue(sunday + (number - 1) * day) < sunday + number * day)
      const wanted = week.filter((number) =>
        from <= to ? from <= number && number <= to : from <= number || number <= to,
      )
      expect([line, due]).toEqual([line, wanted])
    }
})

test.each([
  ['0 0 12 * * ?', '03-26T12:00'],
  ['0 0 12 ? * MON', '03-29T12:00'],
  ['0 0 12 ? * MON#2', '04-12T12:00'],
  ['0 0 12 ? * */2', '03-27T12:00'],
  ['0 0 12 ? * 0', '03-28T12:00'],
  ['0 0 12 * * 2', '03-30T12:00'],
  ['0 12 ? * 2', '03-30T12:00'],
  ['0 12 * * * *', '03-26T11:12'],
])('%s has one meaning, and is due at %s', async (cron, wanted) => {
  expect((await parseCron(cron))(clock.wallNow())).toBe(Date.parse(`2027-${wanted}Z`))
})

test.each([
  ['0 0 31 2 *', 'UTC', /a date that exists.*client\.pause\(\) or mandate pause/],
  ['0 0 0 31 4,6 ?', 'Europe/Berlin', /a date that exists.*pause/],
  ['61 * * * *', 'UTC', /five fields such as.*minute/],
  ['0 0 3 * * * 2030', 'UTC', /six with the seconds first/],
  [3, 'UTC', /five fields such as/],
  ['@daily', 'Berlin', /an IANA name, such as 'Europe\/Berlin'/],
])('%s in %s is refused with what is wanted', async (cron, zone, wanted) => {
  await expect(parseCron(cron as string, zone)).rejects.toThrow(wanted)
})

test.each([
  ['0 9 * * *', 'Asia/Kathmandu', '2027-01-01T00:00Z', '2027-01-01T09:00:00+05:45'],
  ['0 * * * *', 'Asia/Kolkata', '2027-01-01T00:00Z', '2027-01-01T06:00:00+05:30'],
  ['0 23 * * *', 'America/St_Johns', '2027-01-01T00:00Z', '2026-12-31T23:00:00-03:30'],
  ['17 2 * * *', 'America/New_York', '2027-03-14T00:00Z', '2027-03-14T03:00:00-04:00'],
  ['30 1 * * *', 'America/New_York', '2027-11-07T00:00Z', '2027-11-07T01:30:00-04:00'],
  ['*/30 2 * * *', 'Europe/Berlin', '2027-10-31T00:30Z', '2027-10-31T02:00:00+01:00'],
])('%s in %s is due after %s at %s', async (cron, zone, after, wanted) => {
  const dueAt = (await parseCron(cron, zone))(Date.parse(after))
  expect([dueAt, new TimeZone(zone).textOf(dueAt)]).toEqual([Date.parse(wanted), wanted])
})

test.each([
  ['BST', /'Europe\/London'.*'Asia\/Dhaka'/],
  ['IST', /'Asia\/Kolkata'/],
  ['pst', /'America\/Los_Angeles'/],
  ['EST', /'America\/New_York'/],
  ['EDT', /'America\/New_York'/],
  ['AST', /'America\/Halifax'/],
  ['JST', /'Asia\/Tokyo'/],
  ['SystemV/EST5', /such as '(?!SystemV)/],
  ['US/Pacific-New', /IANA/],
  ['+02:00', /such as 'Europe/],
])('schedule refuses the zone %s, and names one to write', async (timeZone, wanted) => {
  const scheduled = member('a').schedule('job', '@daily', async () => {}, { timeZone })
  const refusal = { code: 'CONFIG', option: 'timeZone', message: expect.stringMatching(wanted) }
  await expect(scheduled).rejects.toMatchObject(refusal)
})

test("IANA's names are taken", () => {
  const iana = ['UTC', 'CET', 'GB', 'Asia/Kolkata', 'Europe/Kyiv', 'US/Eastern', ...Intl.supportedValuesOf('timeZone')]
  for (const name of iana) expect(() => new TimeZone(name)).not.toThrow()
})

describe("after the broker's clock was a day ahead", () => {
  /** An idle leader reads the clock every ten minutes. */
  async function stepAheadAndBack(): Promise<void> {
    await clock.advance(9 * minute)
    clock.stepWall(day)
    await clock.advance(2 * minute)
    clock.stepWall(-day)
    await clock.advance(20 * minute)
  }
  const bothTimes = /shows 2027-03-26T10:.* for 2027-03-27T10:00:00/

  test('the job waits, with one warning and a problem in health, until the clock has passed the run', async () => {
    const client = await start('0 * * * *')
    await stepAheadAndBack()
    expect(client.health()).toMatchObject({ isHealthy: false, roles: [{ problem: expect.stringMatching(bothTimes) }] })
    await clock.advance(30 * minute)
    expect(warnings.filter((text) => bothTimes.test(text))).toEqual([expect.stringContaining("clockSetBack: 'run'")])
    clock.stepWall(day - 30 * minute)
    await clock.advance(20 * minute)
    expect([ran, client.health().isHealthy]).toEqual([['27T10:00', '27T11:00'], true])
  })

  test.each(['the same', 'a new'])("clockSetBack: 'run' lets %s leader go on", async (who) => {
    let client = await start('0 * * * *', who === 'a new' ? {} : { clockSetBack: 'run' })
    await stepAheadAndBack()
    if (who === 'a new') {
      await clock.settle(client.close())
      client = await start('0 * * * *', { clockSetBack: 'run' }, 'b')
    }
    expect(client.health().isHealthy).toBe(true)
    await clock.advance(80 * minute)
    expect(ran).toEqual(['27T10:00', '26T11:00', '26T12:00'])
    expect(warnings).toContainEqual(expect.stringContaining('may run a second time'))
  })

  test('a leader that began meanwhile and ran nothing goes on by itself', async () => {
    clock.stepWall(day)
    const client = await start('0 * * * *', { missed: 'skip' })
    clock.stepWall(-day)
    await clock.advance(50 * minute)
    expect([ran, client.health().isHealthy]).toEqual([['26T11:00'], true])
  })

  test('runOncePer warns, and takes the same way out', async () => {
    const client = member('a')
    const leadership = await clock.settle(client.acquire('job'))
    const once = (options = {}) => clock.settle(client.runOncePer(leadership, minute, async () => undefined, options))
    clock.stepWall(day)
    await once()
    clock.stepWall(-day)
    expect(await once()).toBe(false)
    expect(warnings).toContainEqual(expect.stringMatching(/shows 2027-03-26T10:15.* for 2027-03-27T10:15/))
    expect([await once({ clockSetBack: 'run' }), await once({ clockSetBack: 'run' })]).toEqual([true, false])
  })
})

test('a job does not begin under an expired lease, if the process stood still after its run was recorded', async () => {
  const leaseMs = 30_000
  const standStill = (fields: object): void => {
    if ('outcome' in fields && fields.outcome === 'running') clock.leap(leaseMs)
  }
  const logger = { ...warningsTo(warnings), info: standStill, debug: standStill }
  const { client } = startProcess('a', { logger, leaseMs })
  const leadership = await clock.settle(client.acquire('job'))
  const job = async (): Promise<void> => void ran.push(`${leadership.remainingMs()} ms left`)
  await expect(clock.settle(client.runOncePer(leadership, minute, job))).rejects.toMatchObject({
    code: 'LEASE_EXPIRED',
  })
  expect(ran).toEqual([])
})
