/** The whole benchmark with a single round: that every subject gives figures, and what is made of them. No speed is judged. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { Program } from '../../support/program.js'

describeWithKafka('the benchmark', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  async function bench(...args: readonly string[]): Promise<{ readonly output: string; readonly figures: unknown }> {
    const folder = mkdtempSync(join(tmpdir(), 'mandate-bench-test-'))
    const json = join(folder, 'figures.json')
    const program = new Program('build/tools/bench/main.js', cluster().bootstrap, [...args, '--json', json])
    onTestFinished(async () => {
      await program.end()
      rmSync(folder, { recursive: true })
    })
    expect(await program.ended, program.output).toBe(0)
    return { output: program.output, figures: JSON.parse(readFileSync(json, 'utf8')) }
  }

  const summary = {
    subject: expect.any(String),
    min: expect.any(Number),
    median: expect.any(Number),
    p99: expect.toBeOneOf([null, expect.any(Number)]),
    max: expect.any(Number),
    runs: expect.any(Number),
    ratio: expect.any(Number),
  }

  test('prints a table and writes the same figures as JSON', async () => {
    // A measure without the rivals that need other servers.
    const { output, figures } = await bench('--measure', 'write-512-1000b', '--rounds', '1')
    expect(output).toMatch(
      /^Fenced writes of 1,000 bytes, 512 in flight \(records\/s, higher is better\)\n\n\| subject +\| +min \|/,
    )
    expect(output).toMatch(/^\| mandate +\|( +[\d.,-]+ \|){6}$/m)
    expect(figures).toEqual({
      commit: expect.stringMatching(/^[0-9a-f]{7,}(-dirty)?$/),
      processor: expect.any(String),
      cores: expect.any(Number),
      node: process.version,
      brokers: 1,
      results: [
        {
          name: 'write-512-1000b',
          title: 'Fenced writes of 1,000 bytes, 512 in flight',
          unit: 'records/s',
          better: 'higher',
          rows: Array(7).fill(summary),
        },
      ],
    })
  })

  test('gives figures for durable entities and their messages, and their balances are right', async () => {
    const names = [
      ...['durable-many', 'durable-restore-memory'],
      ...['message-transfers', 'message-transfers-cpu', 'message-transfers-bytes'],
      ...['message-pending-memory', 'timer-memory', 'call-remote-all'],
    ]
    // The first row of each measure runs too.
    const subjects = ['mandate, 512 callers', 'four statements']
    const chosen = ['--measure', names.join(), ...subjects.flatMap((text) => ['--subject', text])]
    const { figures } = await bench(...chosen, '--rounds', '1', '--shrink', '100')
    const rows = expect.arrayContaining([
      expect.objectContaining({ subject: expect.stringMatching(/^mandate/), median: expect.any(Number) }),
    ])
    expect(figures).toMatchObject({ shrink: 100, results: names.map((name) => ({ name, rows })) })
  })

  test('gives figures for partitions, headers and many roles, and their output is right', async () => {
    const names = ['read-headers', 'copy-delay', 'roles-at-once']
    const { figures } = await bench('--measure', names.join(), '--rounds', '1', '--shrink', '100')
    const rowsOf = (name: string): unknown =>
      Array(name === 'read-headers' ? 2 : 3).fill({ median: expect.any(Number) })
    expect(figures).toMatchObject({ results: names.map((name) => ({ name, rows: rowsOf(name) })) })
  })

  test('reads all of a backlog of small compressed batches, and of one behind a network', async () => {
    // The first row, kafkajs, runs too. It may lack its packages.
    const chosen = ['--measure', 'read-distant,read-small-lz4', '--subject', 'mandate', '--subject', 'Java']
    const { figures } = await bench(...chosen, '--rounds', '1', '--shrink', '100')
    const read = { median: expect.any(Number) }
    expect(figures).toMatchObject({ results: Array(2).fill({ rows: [{}, read, read] }) })
  })

  test('gives another commit a row in the same table', async () => {
    const chosen = ['--measure', 'timer-memory', '--shrink', '100']
    const { figures } = await bench(...chosen, '--beside', 'HEAD')
    const rows = ['named timers', 'cacheBytes: 0']
      .flatMap((end) => [`${end}$`, `${end}, [0-9a-f]{7,}$`])
      .map((name) => ({ ...summary, subject: expect.stringMatching(name) }))
    expect(figures).toMatchObject({ results: [{ rows }] })
  })

  test('compares two builds, and says when it was too short to tell', async () => {
    const { output, figures } = await bench('--measure', 'write-one', '--rounds', '1', '--against', 'HEAD')
    expect(output).toMatch(
      /^\| mandate, [0-9a-f]{7,} +\|( +[\d.,-]+ \|){6}\n\| mandate, this checkout \|( +[\d.,-]+ \|){6}$/m,
    )
    expect(output).toContain('Too few figures to tell: write-one')
    expect(figures).toMatchObject({ results: [{ verdict: 'unknown', interval: null, rows: [summary, summary] }] })
  })
})
