/**
 * The demo as a newcomer runs it: it holds again and again, on a dev broker, on a Kafka of its own and on one that is there, and
 * whatever happens it leaves nothing behind.
 */

import { connect } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { rounds, tell } from '../../support/form.js'
import { describeWithBrokers, describeWithKafka } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { Program } from '../../support/program.js'

const demo = 'build/tools/demo/main.js'
const oneRunMs = 600_000

const takeover = /^node-\d takes over [\d.]+ m?s later, in term \d+\.$/

/** What a run that holds says, in this order. */
const story: readonly RegExp[] = [
  /^node-\d leads in term \d+\./,
  /^Waiting in the queue: node-\d, node-\d\.$/,
  /^node-\d commits \d+ writes\.$/,
  /^1\. node-\d crashes with an uncaught exception/,
  takeover,
  /^Waiting in the queue: node-\d, node-4\.$/,
  /^2\. node-\d is killed with kill -9/,
  takeover,
  /^node-\d commits \d+ writes/,
  /^3\. node-\d is paused/,
  takeover,
  /^node-\d commits \d+ writes/,
  /^4\. node-\d wakes after [\d.]+ s, and tries to write in its old term \d+\.$/,
  /^mandate refuses the write, because /,
  /^To test Kafka too, the demo asks it directly /,
  /^Kafka itself refuses the former leader/,
  /^node-\d still leads/,
  /^5\. node-\d resigns/,
  takeover,
  /^node-\d commits \d+ writes/,
  /^6\. Another process asks who leads\. The answer is node-\d, in term \d+\.$/,
  /^Each of the \d+ confirmed writes is there exactly once/,
  /^No former leader's write follows a write of its successor\.$/,
  /^All checks passed\.$/,
]

/** What `--verbose` adds, in this order. */
const details: readonly RegExp[] = [
  /^token \d+:\d+, [\d.]+ m?s after the processes started$/,
  /^median [\d.]+ m?s; \d+ more were aborted/,
  /^token \d+:\d+$/,
  /^send rejects with (LEASE_EXPIRED|FENCED)$/,
  /^AddPartitionsToTxn with token \d+:\d+: the broker answers \d+ [A-Z_]+$/,
  /^describe: state held, token \d+:\d+, authority current$/,
  /^term \d+: \d+ committed$/,
]

/** Names of requests, of errors and signals, and of settings; and tokens, which an address must not pass for. */
const jargon = /\b(?:[A-Z][a-z]+){2,}\b|\b[A-Z_]{4,}\b|\b[a-z]+_[a-z]+\b|(?<![\w.-])\d+:\d+|token|epoch|guarded/g

async function expectHeld(program: Program, args: readonly string[] = []): Promise<void> {
  expect(await program.ended, program.output).toBe(0)
  expect(program.stderr).toBe('')
  expect(program.lines.filter((line) => line.length > 100)).toEqual([])
  expectInOrder(program, story)
  if (args.includes('--verbose')) {
    expectInOrder(program, details)
    expect(program.output.includes('has expired by the clock')).toBe(program.output.includes('with LEASE_EXPIRED'))
  } else expect(program.output.match(jargon) ?? []).toEqual([])
}

function expectInOrder(program: Program, patterns: readonly RegExp[]): void {
  const said = program.lines.map((line) => line.replace(/^ *\d+ ms {2}/, '').trim())
  let from = 0
  for (const pattern of patterns) {
    const at = said.findIndex((line, index) => index >= from && pattern.test(line))
    expect(at, `${pattern} from line ${from} on in\n${program.output}`).toBeGreaterThanOrEqual(0)
    from = at + 1
  }
}

/** The process ids that the demo tells with `--verbose`. */
async function memberPids(program: Program): Promise<readonly number[]> {
  const [, pids = ''] = await program.line(/ pids ([\d, ]+)$/)
  const [, replacement] = await program.line(/ pid (\d+)$/)
  return [...pids.split(', '), replacement].map(Number)
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}

function isListening(address: string): Promise<boolean> {
  const [host = '', port = ''] = address.split(':')
  return new Promise((resolve) => {
    const socket = connect({ host, port: Number(port) })
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}

async function topicsOf(bootstrap: readonly string[]): Promise<readonly string[]> {
  const admin = kafkaAt(bootstrap).admin()
  await admin.connect()
  try {
    return await admin.listTopics()
  } finally {
    await admin.disconnect()
  }
}

/** Where the demo says its own broker is. */
const answersOn = /answers on ([\d.]+:\d+)/

async function expectHeldOnItsOwn(...args: readonly string[]): Promise<number> {
  const startedAt = performance.now()
  const program = new Program(demo, undefined, ['--verbose', ...args])
  try {
    const [, address = ''] = await program.line(answersOn)
    expect(await isListening(address)).toBe(true)
    const pids = await memberPids(program)
    expect(pids).toHaveLength(4)
    await expectHeld(program, ['--verbose'])
    expect(pids.filter(isAlive)).toEqual([])
    expect(await isListening(address)).toBe(false)
    return Math.round(performance.now() - startedAt)
  } finally {
    await program.end()
  }
}

async function expectEndedByInterruption(...args: readonly string[]): Promise<void> {
  const program = new Program(demo, undefined, ['--verbose', ...args])
  try {
    const [, address = ''] = await program.line(answersOn)
    const pids = await memberPids(program)
    await program.line(/ SIGSTOP$/)
    program.signal('SIGINT')
    expect(await program.ended, program.output).toBe(1)
    expect(program.lines.at(-1)).toMatch(/FAILED: Stopped by SIGINT$/)
    expect(pids.filter(isAlive)).toEqual([])
    expect(await isListening(address)).toBe(false)
  } finally {
    await program.end()
  }
}

describe('the demo on a dev broker', () => {
  const inARow = rounds(1, 20)

  test(`holds ${inARow} times in a row without Java`, {
    timeout: inARow * oneRunMs,
  }, async () => {
    for (let round = 1; round <= inARow; round += 1) {
      tell(`round ${round} of the demo on a dev broker took ${await expectHeldOnItsOwn()} ms`)
    }
  })

  test('tells its story without a protocol name, an error code or a token', async () => {
    const program = new Program(demo, undefined)
    try {
      await expectHeld(program)
    } finally {
      await program.end()
    }
  })

  test('ends its broker and its processes when it is interrupted', async () => {
    await expectEndedByInterruption()
  })

  test('takes no other argument than --kafka and --verbose', async () => {
    const program = new Program(demo, undefined, ['--kafak'])
    expect(await program.ended).toBe(1)
    expect(program.lines.at(-1)).toContain("FAILED: Unknown option '--kafak'")
  })
})

describeWithBrokers('the demo on a Kafka of its own', () => {
  test('holds, and ends its Kafka and its processes', async () => {
    tell(`the demo took ${await expectHeldOnItsOwn('--kafka')} ms`)
  })

  test('ends its Kafka and its processes when it is interrupted', async () => {
    await expectEndedByInterruption('--kafka')
  })
})

describeWithKafka('the demo on a named cluster', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const inARow = rounds(1, 20)

  test(`holds ${inARow} times in a row, and removes its topics`, { timeout: inARow * oneRunMs }, async () => {
    for (let round = 1; round <= inARow; round += 1) {
      const startedAt = performance.now()
      const program = new Program(demo, cluster().bootstrap)
      try {
        const [, suffix = ''] = await program.line(/compete for the role 'controller-(\w+)'/)
        await expectHeld(program)
        expect((await topicsOf(cluster().bootstrap)).filter((topic) => topic.includes(suffix))).toEqual([])
        tell(`round ${round} of the demo took ${Math.round(performance.now() - startedAt)} ms`)
      } finally {
        await program.end()
      }
    }
  })

  test('leaves no process behind when it is killed', async () => {
    const program = new Program(demo, cluster().bootstrap, ['--verbose'])
    try {
      const pids = await memberPids(program)
      await program.line(/node-\d leads/)
      program.signal('SIGKILL')
      await program.ended
      const giveUpAt = performance.now() + 30_000
      while (pids.some(isAlive) && performance.now() < giveUpAt) await delay(50)
      expect(pids.filter(isAlive)).toEqual([])
    } finally {
      await program.end()
    }
  })
})

describe('the demo without a Kafka', () => {
  test('says in one line that it could not reach the cluster it was given', async () => {
    const program = new Program(demo, ['127.0.0.1:1'])
    try {
      expect(await program.ended, program.output).toBe(1)
      expect(program.stderr).toBe('')
      expect(program.lines.at(-1)).toMatch(/FAILED: .*127\.0\.0\.1:1/)
      expect(program.output).not.toMatch(/^\s+at /m)
    } finally {
      await program.end()
    }
  })
})
