/** Whom `run` signals when it stops its command, on a machine that is simulated. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  afterGroupSignal,
  beforeOwnSignal,
  dueSignals,
  type Family,
  follow,
  type ProcessRow,
  type ProcessTable,
  stopTimes,
} from '../../src/cli/run/stop-rules.js'

const [init, shell, run, command] = [1, 2, 3, 4]
const times = { lateAt: 50, killAt: 100 }
const atStart: Family = { session: shell, group: run, commandId: `${command} 0`, relatives: [] }

interface Row extends ProcessRow {
  readonly isMarked: boolean
}

function rowOf(pid: number, parent: number, more: Partial<Row> = {}): Row {
  return { id: `${pid} 0`, pid, parent, group: run, session: shell, catchesTerm: false, isMarked: true, ...more }
}

const unmarked = { isMarked: false }
const ancestors = [
  rowOf(init, 0, { session: init, ...unmarked }),
  rowOf(shell, init, unmarked),
  rowOf(run, shell, unmarked),
]

function tableOf(...rows: readonly Row[]): ProcessTable {
  const all = [...ancestors, ...rows]
  return { rows: all, ownPid: run, isMarked: (pid) => all.some((row) => row.pid === pid && row.isMarked) }
}

const signalsAt = (family: Family, now: number): readonly string[] =>
  dueSignals(family, times, now).sendings.map(({ pid, signal }) => `${signal.slice(3)} ${pid}`)

const script = rowOf(command, run)
const trapping = rowOf(command, run, { catchesTerm: true })

test.each<[string, Row[], Row[], string[], string[], string[]]>([
  ['a child of a live command', [script, rowOf(5, command)], [script, rowOf(5, command)], [], [], ['KILL 4', 'KILL 5']],
  [
    'a child before its own',
    [script, rowOf(5, command), rowOf(6, 5)],
    [rowOf(5, init), rowOf(6, 5)],
    ['TERM 5'],
    ['TERM 5'],
    ['KILL 5', 'KILL 6'],
  ],
  [
    'a child without the variables',
    [script, rowOf(5, command, unmarked)],
    [rowOf(5, init, unmarked)],
    ['TERM 5'],
    ['TERM 5'],
    ['KILL 5'],
  ],
  ['a child of a handler', [trapping, rowOf(5, command)], [rowOf(5, init)], [], ['TERM 5'], ['KILL 5']],
  [
    'a grandchild of a handler that has gone',
    [trapping, rowOf(5, command), rowOf(6, 5)],
    [rowOf(6, init)],
    ['TERM 6'],
    ['TERM 6'],
    ['KILL 6'],
  ],
  [
    'a grandchild of a live handler',
    [trapping, rowOf(5, command), rowOf(6, 5)],
    [trapping, rowOf(6, init)],
    [],
    ['TERM 6'],
    ['KILL 4', 'KILL 6'],
  ],
  [
    'a grandchild of a handler, in another group',
    [trapping, rowOf(5, command), rowOf(6, 5, { group: 5 })],
    [rowOf(6, init, { group: 5 })],
    [],
    ['TERM 6'],
    ['KILL 6'],
  ],
  ['a new orphan', [script], [rowOf(5, init)], [], ['TERM 5'], ['KILL 5']],
  ['a new orphan of a subreaper', [script], [rowOf(5, shell)], [], ['TERM 5'], ['KILL 5']],
  ['an orphan of a command that had gone', [rowOf(5, init)], [rowOf(5, init)], [], ['TERM 5'], ['KILL 5']],
  ['an earlier orphan and its new child', [script, rowOf(5, init)], [rowOf(5, init), rowOf(6, 5)], [], [], []],
  ['the child of an earlier orphan', [script, rowOf(5, init), rowOf(6, 5)], [rowOf(6, init)], [], [], []],
  ['an orphan without the variables', [script], [rowOf(5, init, unmarked)], [], [], []],
  ['an orphan in another session', [script], [rowOf(5, init, { session: 9 })], [], [], []],
  ["a stranger's child with the variables", [script], [rowOf(5, shell, unmarked), rowOf(6, 5)], [], [], []],
  ['a child that becomes a daemon', [script, rowOf(5, command)], [rowOf(5, init, { session: 5 })], [], [], []],
  ['a reused pid', [script, rowOf(5, command)], [rowOf(5, init, { id: '5 1', ...unmarked })], [], [], []],
  [
    'a child of a command with its own session',
    [rowOf(command, run, { session: command }), rowOf(5, command, { session: command })],
    [rowOf(5, init, { session: command })],
    ['TERM 5'],
    ['TERM 5'],
    ['KILL 5'],
  ],
])('after TERM to the command: %s', (_, before, after, ...signals) => {
  const family = follow(beforeOwnSignal(atStart, tableOf(...before), 'SIGTERM'), tableOf(...after))
  expect([49, 50, 100].map((now) => signalsAt(family, now))).toEqual(signals)
})

test.each([
  ['SIGTERM', ['TERM 6']],
  ['SIGINT', ['TERM 5', 'TERM 6']],
] as const)('after %s to the group, earlier orphans count, and TERM comes late or not again', (signal, late) => {
  const table = tableOf(script, rowOf(5, init), rowOf(6, init, { group: 6 }))
  const family = follow(afterGroupSignal(atStart, table, signal), tableOf(rowOf(5, init), rowOf(6, init, { group: 6 })))
  expect([49, 50, 100].map((now) => signalsAt(family, now))).toEqual([[], late, ['KILL 5', 'KILL 6']])
})

test('of two stops, the earlier times count', () => {
  const first = stopTimes(undefined, 0, 100)
  expect([first, stopTimes(first, 10, 100), stopTimes(first, 10, 20)]).toEqual([
    times,
    times,
    { lateAt: 20, killAt: 30 },
  ])
})

/** Processes that fork, exit and begin sessions. The machine knows which of them the command has started. */
class Machine {
  rows: readonly (Row & { readonly isOurs: boolean })[] = [
    { ...script, isOurs: true },
    { ...rowOf(5, shell, unmarked), isOurs: false },
  ]
  #starts = 0

  act(what: string, choice: number): void {
    const row = this.rows[choice % this.rows.length]
    if (row === undefined) return
    const others = this.rows.filter((other) => other !== row)
    if (what === 'exit') this.rows = others.map((one) => (one.parent === row.pid ? { ...one, parent: init } : one))
    if (what === 'setsid') this.rows = [...others, { ...row, session: row.pid, group: row.pid }]
    if (what === 'trap') this.rows = [...others, { ...row, catchesTerm: true }]
    if (what !== 'fork') return
    // The lowest free pid, so that pids are reused at once.
    let pid = command
    while (this.rows.some((one) => [one.pid, one.session].includes(pid))) pid += 1
    this.#starts += 1
    this.rows = [...this.rows, { ...row, id: `${pid} ${this.#starts}`, pid, parent: row.pid }]
  }
}

test('no stranger gets a signal, nobody gets TERM twice or beside its parent, and KILL reaches all after TERM to the group', () => {
  const steps = fc.array(fc.tuple(fc.constantFrom('fork', 'fork', 'fork', 'exit', 'exit', 'setsid', 'trap'), fc.nat()))
  let terms = 0
  const property = fc.property(steps, fc.array(steps), fc.boolean(), (before, later, toGroup) => {
    const machine = new Machine()
    for (const step of before) machine.act(...step)
    let family = (toGroup ? afterGroupSignal : beforeOwnSignal)(atStart, tableOf(...machine.rows), 'SIGTERM')
    const hadTerm = machine.rows.filter(({ id, group }) => (toGroup ? group === run : id === atStart.commandId))
    const termed = new Set(hadTerm.map(({ id }) => id))
    for (const [index, round] of [...later, []].entries()) {
      for (const step of round) machine.act(...step)
      const now = index === later.length ? times.killAt : Math.min(99, 20 * index)
      const due = dueSignals(follow(family, tableOf(...machine.rows)), times, now)
      family = due.family
      const pids = due.sendings.map(({ pid }) => pid)
      const hit = machine.rows.filter(({ pid }) => pids.includes(pid))
      expect(hit.filter(({ isOurs }) => isOurs)).toHaveLength(pids.length)
      if (now < times.killAt) {
        for (const { id, parent } of hit) {
          expect(family.relatives.some(({ pid }) => pid === parent)).toBe(false)
          // A daemon's child is not watched, so the signal that it had is not known.
          if (!hadTerm.some((row) => row.id === id && id !== atStart.commandId)) expect(termed).not.toContain(id)
          termed.add(id)
          terms += 1
        }
      } else if (toGroup && machine.rows.every(({ session }) => session === shell)) {
        expect(hit).toEqual(machine.rows.filter(({ isOurs }) => isOurs))
      }
    }
  })
  fc.assert(property, { numRuns: 500 })
  expect(terms).toBeGreaterThan(100)
})
