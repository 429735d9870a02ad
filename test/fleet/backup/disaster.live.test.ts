/** A bank that fences PostgreSQL by term loses its state topic, and then its cluster. The commands are those of the manual. */
import { expect, onTestFinished, test } from 'vitest'
import { internalsOf, padFleetPartition } from '../../../src/client/internals.js'
import { parseFleetName } from '../../../src/format/fleet/names.js'
import { stateTopic } from '../../../src/format/fleet/state.js'
import { fleetPartitions } from '../../../src/format/fleet/topic.js'
import { rolePartition } from '../../../src/format/partition.js'
import { sectionOf } from '../../project/docs/pages.js'
import { consumerGroups } from '../../support/consumer-groups.js'
import { describeUnless } from '../../support/describe-unless.js'
import { rounds, tell } from '../../support/form.js'
import { describeWithKafka, describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { useAdmin } from '../../support/live.js'
import { projectPath } from '../../support/project-root.js'
import { limitProducers } from '../../support/quota.js'
import { missingServer, postgresql, startServer } from '../../support/servers.js'
import { makeTopics } from '../../support/topics.js'
import { accounts, clientAt, feedDeposits, namedTimers, type Site, sendPayments, serve } from './bank.js'
import { Shell } from './shell.js'

const kind = { nodes: 1, transactionVersion: 2 } as const
/** So many messages and as many overdue timers are in the backup, and as many deposits follow it. */
const some = accounts / 100
const topicOf = ({ topic, name }: Site): string => stateTopic(topic, parseFleetName(name))

function commandsOf(heading: string): string {
  const [, lines] = /```sh\n([^`]+)```/.exec(sectionOf('docs/operations/backup.md', heading)) ?? []
  if (lines === undefined) throw new Error(`There is no command below "${heading}"`)
  return lines
}

/** Lengthens the fleet's log as a time in service does, so that no copy reaches its terms by chance. */
async function age(site: Site, term: bigint): Promise<void> {
  await using client = clientAt(site)
  const { services } = internalsOf(client)
  const partition = rolePartition(parseFleetName(site.name), fleetPartitions)
  await padFleetPartition(services, partition, term, services.cluster.deadline(20))
}

/** Returns a function that writes to a ledger under each term, and counts the refusals. */
async function startDatabase(): Promise<(ledger: string, terms: ReadonlyMap<string, bigint>) => Promise<number>> {
  const server = await startServer(postgresql)
  onTestFinished(() => server.stop())
  const { connected, fenced, tables } = await import(projectPath('examples/effects/postgres-controller.mjs'))
  return (ledger, terms) =>
    connected(
      `postgres://postgres@${server.address}/postgres`,
      async (database: { query(text: string): Promise<unknown> }) => {
        await database.query(tables)
        let refused = 0
        for (const [name, term] of terms) {
          if (!(await fenced(database, { role: `${ledger}/${name}`, term }, () => undefined))) refused += 1
        }
        return refused
      },
    )
}

describeUnless(missingServer(postgresql), 'with PostgreSQL', () => {
  describeWithKafka('a cluster', kind, (first) => {
    describeWithOwnKafka('and a second one', kind, (second) => {
      const admin = useAdmin(first)

      test(`${accounts} accounts live through a disaster`, async () => {
        const refusals = await startDatabase()
        const [name, topic, feed] = [freshName('accounts'), freshName('state'), freshName('deposits')]
        const source = { brokers: first().bootstrap, name, topic, feed }
        const renamed = { ...source, name: `${name}-2` }
        const moved = { ...renamed, brokers: second().bootstrap }
        const secondBroker = moved.brokers.join()
        using shell = new Shell(source.brokers, topic)
        const follow = async (heading: string, term = 0) => {
          const lines = commandsOf(heading)
            .replaceAll('accounts', name)
            .replaceAll('acme', 'a5')
            .replace(/ 50000\b/, ` ${term}`)
            .replaceAll(/\w+-cluster:9092/g, secondBroker)
          const startedAt = performance.now()
          const printed = await shell.run(lines)
          tell(`${heading}: ${Math.round(performance.now() - startedAt)} ms`)
          return printed
        }
        for (const { brokers } of [source, moved]) await makeTopics(brokers, [{ topic: feed, numPartitions: 1 }])
        await shell.run(`mandate init --durable ${name} --placement partition --state-partitions 8`)
        for (const site of [source, moved]) await feedDeposits(site, accounts)
        await age(source, 1_000n)
        const atBackup = await serve(source, { deposits: accounts, payments: 0 })
        expect(await refusals('until the backup', atBackup)).toBe(0)
        const readOfSource = await sendPayments(source, topicOf(source), 1)
        for (const afterMs of [0, 1]) await sendPayments(source, topicOf(source), some, afterMs)
        const held = { entities: accounts, messages: some + 1, timers: namedTimers + some, dueTimers: some }

        await follow('## Back up a fleet')
        await limitProducers(secondBroker, rounds(48, 256) * 1024)
        const copy = await follow('## Copy a fleet')
        await limitProducers(secondBroker, undefined)
        expect(JSON.parse(copy.stdout)).toMatchObject({ ...held, terms: 'above-backup' })
        expect(copy.stderr).toContain(
          `mandate init --fleet --min-offset TERM --brokers ${secondBroker} --topic ${topic}`,
        )
        tell(`The quota ${copy.stderr.includes('producer_byte_rate') ? 'paused' : 'did not pause'} the copy`)
        const drill = await follow('## Rehearse a restore')
        expect(drill.stderr).toContain(`${some + 1} messages and ${some} overdue timers at once`)
        expect(drill.stdout).toContain('balance')

        // The source goes on after the backup, under new terms.
        for (const site of [source, moved]) await feedDeposits(site, some)
        const books = { deposits: accounts + some, payments: 2 * some + 1 }
        await age(source, 5_000n)
        const atDisaster = await serve(source, books)
        expect(await refusals('throughout', atDisaster)).toBe(0)
        await admin().deleteTopics({ topics: [topicOf(source)] })

        const restore = await follow('## Restore a fleet')
        expect(JSON.parse(restore.stdout)).toMatchObject({ ...held, terms: 'above-source' })
        for (const site of [renamed, moved])
          expect(await sendPayments(site, topicOf(site), 1)).toBeLessThan(readOfSource + 2_000)
        books.payments += 1
        const restored = await serve(renamed, books)
        expect(await refusals('throughout', restored)).toBe(0)
        expect(await refusals('throughout', atDisaster), 'the old owners').toBe(atDisaster.size)

        // The group of the old name is ahead of the backup.
        await shell.run(
          commandsOf('## Restore a fleet')
            .replace('accounts-2', 'accounts --state-partitions 16')
            .replaceAll('accounts', name),
        )
        await serve(source, { ...books, payments: books.payments - 1 })

        // All test clusters have one id, so only the topic's id tells them apart.
        const refusal = await serve(moved, books).catch((error) => error)
        expect(refusal).toMatchObject({ code: 'CONFIG', message: expect.stringContaining('created again') })
        await consumerGroups(refusal.message.split('`')[1].replace('BROKER', secondBroker).split(' ').slice(1))
        // The second cluster knows only of the terms until the backup.
        expect(await refusals('until the backup', await serve(moved, books))).toBe(0)
        await follow('### Keep the terms rising', Math.max(...[...restored.values()].map(Number)))
        expect(await refusals('throughout', await serve(moved))).toBe(0)
      })
    })
  })
})
