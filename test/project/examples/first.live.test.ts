/**
 * The first program, run as its own comment says: by plain node, with `mandate` imported by its name.
 */
import { describe, expect, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { isLongForm, testWhere } from '../../support/form.js'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { Program } from '../../support/program.js'
import { headerText, readCommittedLog } from '../../support/raw-log.js'
import { startReservedBroker } from '../../support/reserved-broker.js'

const story = 'leads, sends guarded records, and hands over when it is interrupted'

describe('the first program on a dev broker', () => {
  test(story, async () => {
    await using broker = await startDevBroker()
    await expectStory(broker.bootstrap)
  })

  testWhere(isLongForm, 'leads again after an outage longer than its lease', async () => {
    await using broker = await startReservedBroker()
    const program = new Program('examples/first.mjs', broker.bootstrap)
    try {
      await program.line(/^sent: hello 1,/)
      broker.cluster.stopBroker(1)
      await program.line(/^not sent: .* was aborted/)
      await program.line(/^not sent: The lease .* expired/)
      broker.cluster.startBroker(1)
      const terms = (): number => program.lines.filter((line) => line.startsWith('leading: ')).length
      await expect.poll(terms, { timeout: 120_000 }).toBe(2)
      program.signal('SIGINT')
      expect(await program.ended, program.output).toBe(0)
    } finally {
      await program.end()
    }
  })
})

describeWithKafka('the first program', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test(story, () => expectStory(cluster().bootstrap))
})

async function expectStory(bootstrap: readonly string[]): Promise<void> {
  const programs = [new Program('examples/first.mjs', bootstrap)]
  const [first] = programs
  try {
    if (first === undefined) throw new Error('no program')
    const [, term = '', token] = await first.line(/^leading: term (\d+), token (\d+:\d+)$/)
    const [, offset = ''] = await first.line(/^sent: hello 2, at offset (\d+)$/)
    const second = new Program('examples/first.mjs', bootstrap)
    programs.push(second)
    await second.line(/waits for its turn$/)
    first.signal('SIGINT')
    expect(await first.ended, first.output).toBe(0)
    expect(first.lines.at(-1)).toBe('ended')
    expect(first.stderr).toBe('')

    const [, nextTerm = ''] = await second.line(/^leading: term (\d+),/)
    expect(BigInt(nextTerm)).toBeGreaterThan(BigInt(term))
    await second.line(/^sent: hello 1,/)
    second.signal('SIGINT')
    expect(await second.ended, second.output).toBe(0)

    const records = await readCommittedLog(bootstrap, 'greetings')
    const sent = records.filter((record) => headerText(record, 'mandate-term') === term)
    expect(sent.find((record) => record.offset === BigInt(offset))?.value?.toString()).toBe('hello 2')
    expect(sent.every((record) => record.outcome === 'committed')).toBe(true)
    expect(sent.every((record) => headerText(record, 'mandate-token') === token)).toBe(true)
    expect(sent.every((record) => headerText(record, 'mandate-role') === 'greeter')).toBe(true)
  } finally {
    await Promise.all(programs.map((program) => program.end()))
  }
}
