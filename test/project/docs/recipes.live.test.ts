/** The recipes that read or keep state, across a crash between Produce and EndTxn. Java's consumer is the judge. */
import { type Kafka, Partitioners } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { StubRegistry } from '../../schema-registry/stub.js'
import { eventually } from '../../support/eventually.js'
import { type Committed, readByJava } from '../../support/java.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { partitions, RecipeTrial, recipeOf, whileRunning } from './recipe-trial.js'

const copier = recipeOf('reading.md', '## Resume where the last leader stopped')
const range = (length: number): readonly number[] => Array.from({ length }, (_, index) => index)
const sorted = (texts: readonly string[]): readonly string[] => texts.toSorted()

/** Orders come before the first commit, before the crash, and after it. Each wave has one for each partition. */
const waves = [0, 1, 2].map((wave) =>
  range(partitions).map((partition) => ({ partition, key: `key-${wave}-${partition}`, value: `${wave}-${partition}` })),
)
const orders = waves.flat()

/** Each term commits three times, with keys of its own and one that all share. Values are in Confluent's wire format. */
const commander = `
await client.lead('commander', async (leadership) => {
  for (const round of [0, 1, 2]) {
    const names = Array.from({ length: 24 }, (_, index) => [leadership.term, round, index].join('-'))
    const messages = names.map((name, index) => ({ key: index === 0 ? 'shared' : name, value: name }))
    const framed = messages.map(({ key, value }) => ({ key, value: '\\0\\0\\0\\0\\x01' + JSON.stringify({ value }) }))
    await leadership.send([{ topic: 'commands', messages }, { topic: 'framed', messages: framed }])
  }
  await leadership.resign()
})
`

describeWithKafka('the recipes of the manual', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const coordination = freshName('coordination')

  /** The topics that Java is to read, and what their records must be. */
  interface Trial {
    readonly topics: readonly string[]
    readonly judge: (records: readonly Committed[]) => void
  }

  async function trialWith(topics: readonly string[]): Promise<RecipeTrial> {
    const trial = new RecipeTrial(cluster().bootstrap, coordination)
    await trial.makeTopics(topics)
    return trial
  }

  const kafka = (): Kafka => kafkaAt(cluster().bootstrap)

  /** Runs a recipe that reads `orders` until `output` has what `isDone` waits for. Gives the output's topic. */
  async function processOrders(
    code: string,
    names: readonly string[],
    output: string,
    isDone: (values: readonly { readonly partition: number; readonly value: string }[]) => boolean,
  ): Promise<string> {
    const trial = await trialWith(['orders', output])
    // kafkajs repeats a whole send if one partition is not ready, which would double the input.
    await eventually(() => readCommittedLog(cluster().bootstrap, trial.name('orders')))
    const producer = kafka().producer({ createPartitioner: Partitioners.DefaultPartitioner, retry: { retries: 0 } })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    const feed = async (wave: number): Promise<void> => {
      // The copier must know the keys of an earlier term, so it gets the first orders again.
      const again = code === copier && wave === 2 ? (waves[0] ?? []) : []
      await producer.send({ topic: trial.name('orders'), messages: [...again, ...(waves[wave] ?? [])] })
    }
    const renamed = ['orders', output, ...names]
    await feed(0)
    await trial.crash(code, renamed, output, () => feed(1))
    await feed(2)
    const program = trial.start(code, renamed)
    const done = eventually(async () => {
      const log = await readCommittedLog(cluster().bootstrap, trial.name(output))
      const committed = log.filter(({ outcome }) => outcome === 'committed')
      expect(
        isDone(committed.map(({ partition, value }) => ({ partition, value: String(value) }))),
        program.output,
      ).toBe(true)
    })
    await whileRunning(program, done)
    await program.end()
    return trial.name(output)
  }

  async function copies(code: string, names: readonly string[], output: string, prefix = ''): Promise<Trial> {
    const wanted = sorted(orders.map(({ value }) => `${prefix}${value}`))
    const topic = await processOrders(code, names, output, (records) =>
      wanted.every((one) => records.some(({ value }) => value === one)),
    )
    return {
      topics: [topic],
      judge: (records) => expect.soft(sorted(records.map(({ value }) => value)), output).toEqual(wanted),
    }
  }

  async function counts(): Promise<Trial> {
    const newest = (records: readonly { readonly partition: number; readonly value: string }[]): readonly number[] =>
      range(partitions).map((number) => Number(records.findLast(({ partition }) => partition === number)?.value))
    const code = recipeOf('shards.md', "## Keep a shard's state in a topic")
    const topic = await processOrders(code, ['counter'], 'counts', (records) =>
      newest(records).every((count) => count >= waves.length),
    )
    return {
      topics: [topic],
      judge: (records) => expect.soft(newest(records), 'counts').toEqual(range(partitions).map(() => waves.length)),
    }
  }

  async function cursor(): Promise<Trial> {
    const trial = await trialWith(['vouchers'])
    const [code, names] = [recipeOf('checkpoints.md', '## Keep a cursor in a checkpoint'), ['vouchers', 'issuer']]
    await trial.crash(code, names, 'vouchers')
    const program = trial.start(code, names)
    expect(await program.ended, program.output).toBe(0)
    const wanted = sorted(range(1_000).map((number) => `voucher-${number}`))
    return {
      topics: [trial.name('vouchers')],
      judge: (records) => expect.soft(sorted(records.map(({ key }) => key)), 'vouchers').toEqual(wanted),
    }
  }

  async function tenantCalls(): Promise<Trial> {
    const trial = await trialWith(['calls'])
    const calls = "for (let n = 0; n < 4; ) console.log(String((n = await call('acme', 'a call'))))"
    const code = `process.env.POD_IP = '127.0.0.1'\n${recipeOf('durable.md', '## Own entities one by one')}${calls}\n`
    const names = ['calls', 'tenants']
    await trial.crash(code, names, 'calls')
    const program = trial.start(code, names)
    expect(await program.ended, program.output).toBe(0)
    expect.soft(program.lines, 'the counts after the crash').toEqual(['2', '3', '4'])
    return { topics: [trial.name('calls')], judge: (records) => expect.soft(records, 'calls').toHaveLength(4) }
  }

  /** Each process runs the block twice, and the first one is killed in its second round. */
  async function severalTopics(): Promise<Trial> {
    const topics = ['commands', 'audit', 'measurements']
    const trial = await trialWith(topics)
    const block = recipeOf('writing.md', '## Write records')
    const code = `const leadership = await client.acquire('controller')\nfor (const turn of [1, 2]) {\n${block}}\n`
    const names = [...topics, 'controller']
    await trial.crash(code, names, 'commands')
    const program = trial.start(code, names)
    expect(await program.ended, program.output).toBe(0)
    const admin = kafka().admin()
    onTestFinished(() => admin.disconnect())
    const [stored] = await admin.fetchOffsets({
      groupId: trial.name('controller'),
      topics: [trial.name('measurements')],
    })
    expect(stored?.partitions.find(({ partition }) => partition === 0)?.offset).toBe('1042')
    const wanted = sorted(range(3).flatMap(() => ['open', 'pump-3 opened']))
    return {
      topics: [trial.name('commands'), trial.name('audit')],
      judge: (records) => expect.soft(sorted(records.map(({ value }) => value)), 'several topics').toEqual(wanted),
    }
  }

  /** These recipes write nothing, so it is the writer of their input that crashes. */
  async function readers(): Promise<Trial> {
    const trial = await trialWith(['commands', 'framed'])
    const names = ['commands', 'framed', 'commander']
    await trial.crash(commander, names, 'commands')
    const successor = trial.start(commander, names)
    expect(await successor.ended, successor.output).toBe(0)
    const registry = await StubRegistry.start()
    registry.register('commands-value', { type: 'object', properties: { value: { type: 'string' } } }, 'JSON')

    async function linesOf(code: string): Promise<readonly string[]> {
      const program = trial.start(code, names)
      expect(await program.ended, program.output).toBe(0)
      return sorted(program.lines)
    }
    const read = await linesOf(recipeOf('reading.md', '## Read a topic'))
    const table = await linesOf(
      recipeOf('reading.md', '## Read the newest value of each key').replace("'settings'", "'commands'"),
    )
    const decoded = await linesOf(
      recipeOf('schema-registry.md', '## Read records')
        .replace('http://registry:8081', registry.url)
        .replace("'commands'", "'framed'"),
    )
    const valve = trial.start(recipeOf('effects.md', '## Protect a consumer'), names)
    await whileRunning(
      valve,
      eventually(() => valve.lines.length >= read.length),
    )
    await valve.end()

    const judge = (records: readonly Committed[]): void => {
      const commands = records.filter(({ topic }) => topic === trial.name('commands'))
      const framed = records.filter(({ topic }) => topic === trial.name('framed'))
      expect(commands).toHaveLength(4 * 24)
      expect
        .soft(read)
        .toEqual(sorted(commands.map(({ partition, offset, value }) => `${partition} ${offset} ${value}`)))
      expect
        .soft(table)
        .toEqual(sorted([...new Map(commands.map(({ key, value }) => [key, `${key} ${value}`])).values()]))
      expect.soft(decoded).toEqual(sorted(framed.map(({ value }) => value.slice(5))))
      const arrived = valve.lines.map((line) => line.split(': ')[1] ?? '')
      expect.soft(sorted(arrived)).toEqual(sorted(commands.map(({ value }) => value)))
      const terms = arrived.map((value) => Number.parseInt(value, 10))
      const isNewest = terms.map((term, index) => term === Math.max(...terms.slice(0, index + 1)))
      expect.soft(valve.lines.map((line) => line.startsWith('move the valve'))).toEqual(isNewest)
    }
    return { topics: [trial.name('commands'), trial.name('framed')], judge }
  }

  test('give each message one result, and read exactly what is committed', async () => {
    const installer = new CoordinationClient({ kafka: kafka(), topic: coordination })
    await installer.prepareTopic({ fleet: true, notes: true })
    await installer.close()
    const trials = await Promise.all([
      readers(),
      cursor(),
      tenantCalls(),
      severalTopics(),
      copies(copier, ['copier'], 'first-orders'),
      copies(recipeOf('jobs.md', '## Read in a job'), ['archiver'], 'archive'),
      copies(recipeOf('shards.md', '## Run the shards'), ['billing'], 'invoices', 'invoice for '),
      counts(),
    ])
    const records = await readByJava(
      cluster().bootstrap,
      trials.flatMap(({ topics }) => topics),
    )
    for (const { topics, judge } of trials) judge(records.filter(({ topic }) => topics.includes(topic)))
  })
})
