/** Release 0.4.0, which knows neither named timers nor shapes, beside the current build. Each runs as a process. */
import { setTimeout as delay } from 'node:timers/promises'
import { beforeAll, describe, expect, type TestContext, test, vi } from 'vitest'
import { keyPartition } from '../../../src/format/partition.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { committedRecords, guardedTopic, valuesOf } from '../../support/live-member.js'
import { headerText, type RawRecord } from '../../support/raw-log.js'
import { messagesRelease } from './older-build.js'
import type { Entry, LedgerOptions } from './programs/service.js'
import { type Build, prepareServices, Service } from './service.js'

const patient = { timeout: 120_000, interval: 100 }
const byPartition = { placement: 'partition', partitions: 1 } as const
const placements = ['partition', 'load'] as const

/** Asks one service after another until one owns the entity. Any other error is the caller's. */
async function enter(services: () => readonly Service[], ledger: string, entity: string, entry: Entry = {}) {
  const deadline = performance.now() + patient.timeout
  for (let attempt = 0; ; attempt++) {
    try {
      return await services()
        .at(attempt % services().length)
        ?.call('work', 'enter', ledger, entity, entry)
    } catch (error) {
      if (Object(error).code !== 'NOT_OWNER' || performance.now() > deadline) throw error
      await delay(20)
    }
  }
}

describe.each(kinds())('$name', ({ kind }) => {
  describeWithKafka('release 0.4.0 beside named timers and shapes', kind, (cluster) => {
    beforeAll(() => prepareServices(messagesRelease))

    async function freshStage(context: TestContext) {
      const brokers = cluster().bootstrap
      const setup = { brokers, leaseMs: 12_000, fleet: freshName('shapes'), output: await guardedTopic(brokers) }
      return {
        start: (build: Build) => Service.start(build, { ...setup, memberId: freshName('pod') }, context),
        stored: (ledger: string) => committedRecords(brokers, `__coordination_fleet-${setup.fleet}-${ledger}`),
        received: async () => valuesOf(await committedRecords(brokers, setup.output)),
      }
    }

    test('named timers wait while it owns their partition, and are void after its forget', async (context) => {
      const { start, stored, received } = await freshStage(context)
      const [young, old] = await Promise.all([start('current'), start(messagesRelease)])

      await young.call('work', 'joinLedger', 'timers', { ...byPartition, isDeaf: true })
      const due = { timer: { name: 'bill', at: Date.now() - 60_000 } }
      for (const entity of ['kept', 'forgotten', 'reborn']) await enter(() => [young], 'timers', entity, due)
      await young.call('work', 'leaveLedger', 'timers')

      await old.call('work', 'joinLedger', 'timers', byPartition)
      expect(await enter(() => [old], 'timers', 'kept')).toMatchObject({ count: 2 })
      for (const entity of ['forgotten', 'reborn']) await old.call('work', 'forget', 'timers', entity)
      await old.end()
      expect(await received()).toEqual([])

      await young.call('work', 'joinLedger', 'timers', { ...byPartition, isDeaf: true })
      expect(await enter(() => [young], 'timers', 'reborn')).toMatchObject({ count: 1 })
      await young.call('work', 'leaveLedger', 'timers')
      await young.call('work', 'joinLedger', 'timers', byPartition)
      const timersOf = async (entity: string) =>
        (await stored('timers')).findLast(({ key }) => `${key}` === `/t/${entity}`)
      await vi.waitFor(async () => {
        for (const entity of ['kept', 'forgotten', 'reborn'])
          expect(`${(await timersOf(entity))?.value}`).not.toContain('bill')
      }, patient)
      await young.end()
      expect(await received()).toEqual([`bill of kept by ${young.memberId}`])
    })

    test('it neither loads nor rewrites a state of shape 1, also not in its sweep of ids', async (context) => {
      const { start, stored } = await freshStage(context)
      const [young, old] = await Promise.all([start('current'), start(messagesRelease)])
      const check = async (ledger: string, options: LedgerOptions): Promise<void> => {
        const withIdRecords = async (service: Service, entity: string): Promise<void> => {
          for (const id of ['one', 'two']) await enter(() => [service], ledger, entity, { id, padding: 5_000 })
        }
        const recordsOf = async (entity: string) =>
          (await stored(ledger)).filter(({ key }) => `${key}`.includes(entity))
        await young.call('work', 'joinLedger', ledger, { ...options, shape: 1 })
        await withIdRecords(young, 'shaped')
        await enter(() => [young], ledger, 'shaped-without-ids')
        await young.call('work', 'leaveLedger', ledger)
        const written = await recordsOf('shaped')
        expect(new Set(written.map(({ key }) => `${key}`)).size, 'two states and id records').toBeGreaterThan(2)

        await old.call('work', 'joinLedger', ledger, { ...options, idMs: 1_000 })
        for (const entity of ['shaped', 'shaped-without-ids']) {
          await expect(enter(() => [old], ledger, entity)).rejects.toMatchObject({ code: 'SCHEMA' })
        }
        // Its own ids are younger, so the sweep that deletes them has also looked at the others.
        await withIdRecords(old, 'plain')
        const isSwept = async () =>
          expect((await recordsOf('plain')).at(-1)).toSatisfy(
            (last: RawRecord) => `${last.key}` === 'plain' && headerText(last, 'mandate-ids') === undefined,
          )
        await vi.waitFor(isSwept, patient)
        await old.call('work', 'leaveLedger', ledger)
        expect(await recordsOf('shaped')).toEqual(written)

        await young.call('work', 'joinLedger', ledger, { ...options, shape: 1 })
        for (const entity of ['shaped', 'plain']) {
          expect(await enter(() => [young], ledger, entity)).toMatchObject({ count: 3, migrations: 1 })
        }
      }
      await Promise.all(
        placements.flatMap((placement) =>
          [false, true].map((hasCodec) => check(`${placement}-${hasCodec}`, { placement, partitions: 1, hasCodec })),
        ),
      )
    })

    test('a fleet without the new features stores what it stores', async (context) => {
      const storedBy = async (build: Build): Promise<unknown> => {
        const { start, stored } = await freshStage(context)
        const service = await start(build)
        const ledgers = placements.map(async (placement) => {
          await service.call('work', 'joinLedger', placement, { placement, partitions: 1, isDeaf: true })
          const entries = [{}, { id: 'small' }, { id: 'large', padding: 5_000 }, { id: 'last', padding: 5_000 }, {}]
          for (const entry of entries) await enter(() => [service], placement, 'acme', entry)
          await service.call('work', 'forget', placement, 'acme')
          await service.call('work', 'leaveLedger', placement)
          return (await stored(placement)).map(withoutTimes)
        })
        return await Promise.all(ledgers)
      }
      const [released, current] = await Promise.all([storedBy(messagesRelease), storedBy('current')])
      expect(released).toContainEqual(expect.arrayContaining([expect.objectContaining({ key: 'acme' })]))
      expect(current).toEqual(released)
    })

    test('a rolling deploy to shape 1 fails no caller, although an old pod restarts', async (context) => {
      const { start } = await freshStage(context)
      const partitions = 4
      const entities = [0, 1, 2, 3].map(
        (partition) =>
          [...'abcdefghijklmnop'].find((name) => keyPartition(Buffer.from(name), partitions) === partition) ?? '',
      )
      const [old1, old2, young1, young2] = await Promise.all([
        start(messagesRelease),
        start(messagesRelease),
        start('current'),
        start('current'),
      ])
      const deploy = async (ledger: string, placement: LedgerOptions['placement'], hasVersions: boolean) => {
        const running = new Set<Service>()
        const counts = new Map<string, number>()
        /** Calls each entity, again and again while the step runs, and once more after it. */
        const withCallers = async (step: Promise<unknown>): Promise<void> => {
          let isOver = false
          const callers = entities.map(async (entity, index) => {
            for (let isLast = false; !isLast; ) {
              isLast = isOver
              const count = (counts.get(entity) ?? 0) + 1
              // Half of the callers try the newest member first.
              const services = () => (index % 2 === 0 ? [...running] : [...running].reverse())
              expect(await enter(services, ledger, entity, { id: `${count}` })).toMatchObject({ count })
              counts.set(entity, count)
              await delay(50)
            }
          })
          await Promise.all([
            ...callers,
            step.finally(() => {
              isOver = true
            }),
          ])
        }
        const join = async (service: Service, shape: 0 | 1): Promise<void> => {
          await service.call('work', 'joinLedger', ledger, {
            placement,
            partitions,
            shape,
            ...(hasVersions && { version: `v${shape}` }),
          })
          running.add(service)
        }
        const leave = async (service: Service): Promise<void> => {
          running.delete(service)
          await service.call('work', 'leaveLedger', ledger)
        }
        await join(old1, 0)
        await withCallers(join(old2, 0))
        await withCallers(join(young1, 1))
        await withCallers(leave(old1))
        await withCallers(join(old1, 0))
        await withCallers(join(young2, 1))
        await withCallers(leave(old2))
        await withCallers(leave(young1))
        await withCallers(leave(old1))
        for (const entity of entities)
          expect(await enter(() => [young2], ledger, entity)).toMatchObject({ migrations: 1 })
      }
      await Promise.all([
        deploy('versions', 'partition', true),
        deploy('none', 'partition', false),
        deploy('load', 'load', true),
      ])
    })
  })
})

/** Masks what differs between any two runs: the numbers beside ids, and the values of the headers that name a term. */
function withoutTimes(record: RawRecord): object {
  const masked = (text: string | undefined) =>
    text?.replaceAll(/(?<!"(?:version|first|next|count|migrations)":\d*)-?\d+/g, '#')
  const key = `${record.key}`
  return {
    key,
    value: key === 'acme' ? record.value : masked(record.value?.toString()),
    headers: record.headers.map(([name]) => name),
    ids: masked(headerText(record, 'mandate-ids')),
  }
}
