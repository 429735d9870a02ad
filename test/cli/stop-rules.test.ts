/** Whom `run` signals when it stops its command, on a machine that is simulated. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { leftovers, type ProcessRow, type ProcessTable, trace } from '../../src/cli/run/lineage.js'
import {
  afterDeath,
  afterGroupSignal,
  beforeOwnSignal,
  dueSignals,
  type Family,
  stopTimes,
  updateFamily,
} from '../../src/cli/run/stop-rules.js'

const [init, shell, run, command] = [1, 2, 3, 4]
const times = { lateAt: 50, killAt: 100 }
const atStart: Family = {
  session: shell,
  group: run,
  leadsGroup: false,
  commandId: `${command} 0`,
  since: command,
  relatives: [],
}

interface Row extends ProcessRow {
  readonly hasCommandVariables: boolean
}

function rowOf(pid: number, parent: number, more: Partial<Row> = {}): Row {
  const place = { id: `${pid} 0`, pid, parent, group: run, session: shell, name: 'sh', startedAt: pid }
  return { ...place, catchesSigterm: false, ignoresHup: false, hasCommandVariables: true, ...more }
}

const withoutVariables = { hasCommandVariables: false }
const ancestors = [
  rowOf(init, 0, { session: init, ...withoutVariables }),
  rowOf(shell, init, withoutVariables),
  rowOf(run, shell, withoutVariables),
]

function tableOf(...rows: readonly Row[]): ProcessTable {
  const all = [...ancestors, ...rows]
  const hasCommandVariables = (pid: number): boolean => all.some((row) => row.pid === pid && row.hasCommandVariables)
  return { rows: all, ownPid: run, hasCommandVariables, hasVariables: hasCommandVariables }
}

const signalsAt = (family: Family, now: number): readonly string[] =>
  dueSignals(family, times, now).sendings.map(({ pid, signal }) => `${signal.slice(3)} ${pid}`)

const script = rowOf(command, run)
const trapping = rowOf(command, run, { catchesSigterm: true })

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
    [script, rowOf(5, command, withoutVariables)],
    [rowOf(5, init, withoutVariables)],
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
  ['an orphan without the variables', [script], [rowOf(5, init, withoutVariables)], [], [], []],
  ['an orphan in another session', [script], [rowOf(5, init, { session: 9, group: 9 })], [], [], []],
  ["a stranger's child with the variables", [script], [rowOf(5, shell, withoutVariables), rowOf(6, 5)], [], [], []],
  ['a child that becomes a daemon', [script, rowOf(5, command)], [rowOf(5, init, { session: 5 })], [], [], []],
  ['a reused pid', [script, rowOf(5, command)], [rowOf(5, init, { id: '5 1', ...withoutVariables })], [], [], []],
  [
    'a child of a command with its own session',
    [rowOf(command, run, { session: command }), rowOf(5, command, { session: command })],
    [rowOf(5, init, { session: command })],
    ['TERM 5'],
    ['TERM 5'],
    ['KILL 5'],
  ],
])('after TERM to the command: %s', (_, before, after, ...signals) => {
  const family = updateFamily(beforeOwnSignal(atStart, tableOf(...before), 'SIGTERM'), tableOf(...after))
  expect([49, 50, 100].map((now) => signalsAt(family, now))).toEqual(signals)
})

test.each([
  ['SIGTERM', ['TERM 6']],
  ['SIGINT', ['TERM 5', 'TERM 6']],
] as const)('after %s to the group, earlier orphans count, and TERM comes late or not again', (signal, late) => {
  const table = tableOf(script, rowOf(5, init), rowOf(6, init, { group: 6 }))
  const family = updateFamily(
    afterGroupSignal(atStart, table, signal),
    tableOf(rowOf(5, init), rowOf(6, init, { group: 6 })),
  )
  expect([49, 50, 100].map((now) => signalsAt(family, now))).toEqual([[], late, ['KILL 5', 'KILL 6']])
})

const su = rowOf(command, run, { name: 'su', catchesSigterm: true })
/** A process without the variables, in the session and the group of `leader`. */
const under = (leader: number, pid: number, parent: number): Row =>
  rowOf(pid, parent, { session: leader, group: leader, ...withoutVariables })

const stops = {
  'TERM to the command': (family: Family, before: ProcessTable) => beforeOwnSignal(family, before, 'SIGTERM'),
  'Ctrl-C': (family: Family, _: ProcessTable, after: ProcessTable) => afterGroupSignal(family, after, 'SIGINT'),
  'kill -9': (family: Family, _: ProcessTable, after: ProcessTable) => afterDeath(family, after, 'SIGKILL', false),
  'a hangup': (family: Family, _: ProcessTable, after: ProcessTable) => afterDeath(family, after, 'SIGHUP', true),
  'its own end': (family: Family) => family,
}

/** The tables of the earlier looks, the table after the command's end, the pids that get KILL, and those that run on. */
test.each<[keyof typeof stops, string, Row[][], Row[], number[], number[]]>([
  [
    'kill -9',
    'a worker with a title',
    [[script, rowOf(5, command, withoutVariables)]],
    [rowOf(5, init, withoutVariables)],
    [5],
    [],
  ],
  ['kill -9', 'a worker that no look has seen', [[script]], [rowOf(5, init)], [5], []],
  ['kill -9', 'an unseen worker with a title', [[script]], [rowOf(5, init, withoutVariables)], [], [5]],
  ['kill -9', 'an earlier orphan', [[script, rowOf(5, init)]], [rowOf(5, init)], [5], []],
  [
    'kill -9',
    'a daemon with its child',
    [[script, under(5, 5, command)]],
    [under(5, 5, init), under(5, 6, 5)],
    [],
    [5, 6],
  ],
  ['kill -9', 'the orphan of a daemon', [[script, under(5, 5, command), under(5, 6, 5)]], [under(5, 6, init)], [], [6]],
  [
    'kill -9',
    'the worker of a command with its own session',
    [[under(4, 4, run), under(4, 5, 4)]],
    [under(4, 5, init)],
    [5],
    [],
  ],
  [
    'kill -9',
    'a stranger with the pid of a worker',
    [[script, rowOf(5, command)]],
    [{ ...under(9, 5, init), id: '5 1' }],
    [],
    [],
  ],
  [
    'TERM to the command',
    'a worker with a title whose parent has ended before',
    [
      [script, rowOf(5, command), rowOf(6, 5, withoutVariables)],
      [script, rowOf(6, init, withoutVariables)],
    ],
    [rowOf(6, init, withoutVariables)],
    [],
    [6],
  ],
  [
    'TERM to the command',
    'a worker under su',
    [[su, under(5, 5, command), under(5, 6, 5)]],
    [under(5, 6, init)],
    [6],
    [],
  ],
  ['TERM to the command', 'the child of su', [[su, under(5, 5, command)]], [under(5, 5, init)], [5], []],
  [
    'TERM to the command',
    'a daemon under su',
    [[su, under(5, 5, command), under(6, 6, 5)]],
    [under(6, 6, init)],
    [],
    [6],
  ],
  [
    'TERM to the command',
    'the child of dumb-init',
    [[{ ...su, name: 'dumb-init' }, under(5, 5, command)]],
    [under(5, 5, init)],
    [],
    [5],
  ],
  ['Ctrl-C', 'a worker under su', [[su, under(5, 5, command), under(5, 6, 5)]], [under(5, 6, init)], [6], []],
  [
    'Ctrl-C',
    'a worker under the su of a daemon',
    [[script, { ...under(5, 5, command), name: 'su' }, under(6, 6, 5), under(6, 7, 6)]],
    [under(6, 7, init)],
    [],
    [7],
  ],
  [
    'Ctrl-C',
    'a stranger with the number of the session of su',
    [[su, under(5, 5, command)]],
    [{ ...under(5, 5, init), id: '5 1', startedAt: 0 }, under(5, 6, init)],
    [],
    [],
  ],
  ['Ctrl-C', 'an unseen worker under su', [[su, under(5, 5, command)]], [under(5, 6, init)], [6], []],
  ['Ctrl-C', 'an earlier orphan', [[script, rowOf(5, init)]], [rowOf(5, init)], [5], []],
  [
    'Ctrl-C',
    'an earlier orphan with a title',
    [
      [script, rowOf(5, init)],
      [script, rowOf(5, init, withoutVariables)],
    ],
    [rowOf(5, init, withoutVariables)],
    [],
    [5],
  ],
  [
    'Ctrl-C',
    'an earlier orphan under su',
    [
      [su, under(5, 5, command)],
      [su, under(5, 5, command), { ...under(5, 6, init), hasCommandVariables: true }],
    ],
    [{ ...under(5, 6, init), hasCommandVariables: true }],
    [],
    [6],
  ],
  ['its own end', 'an unseen worker under su', [[su, under(5, 5, command)]], [under(5, 6, init)], [], [6]],
  ['a hangup', 'a worker that catches it', [[script]], [rowOf(5, init)], [5], []],
  [
    'a hangup',
    'a child under nohup, with its own',
    [[script]],
    [rowOf(5, init), rowOf(6, 5, { ignoresHup: true }), rowOf(7, 6)],
    [5],
    [6, 7],
  ],
  [
    'its own end',
    'a daemon with the variables',
    [[script]],
    [{ ...under(5, 5, init), hasCommandVariables: true }],
    [],
    [5],
  ],
  [
    'its own end',
    'a daemon with a title that began just before',
    [[script]],
    [{ ...under(5, 5, init), startedAt: 9_500 }],
    [],
    [5],
  ],
  ['its own end', 'that daemon, if run is process 1', [[script]], [{ ...under(5, 5, run), startedAt: 9_500 }], [], [5]],
  ['its own end', 'an unseen daemon with a title that began long before', [[script]], [under(5, 5, init)], [], []],
  [
    'its own end',
    'the next program of the pipeline of run',
    [[script]],
    [rowOf(5, shell, { startedAt: run, ...withoutVariables })],
    [],
    [],
  ],
  ['its own end', 'the idle cat of run', [[script]], [rowOf(5, run, withoutVariables)], [], []],
])('after %s: %s', (stop, _, looks, after, killed, named) => {
  const tables = looks.map((rows) => tableOf(...rows))
  const start: Family = { ...atStart, leadsGroup: true }
  const begun = stops[stop](tables.reduce(trace, start), tables.at(-1) ?? tableOf(), tableOf(...after))
  const family = (stop === 'its own end' ? trace : updateFamily)(begun, tableOf(...after))
  expect(signalsAt(family, times.killAt)).toEqual(killed.map((pid) => `KILL ${pid}`))
  const last = tableOf(...after.filter(({ pid }) => !killed.includes(pid)))
  expect(leftovers(trace(family, last), last, 10_000).map(({ pid }) => pid)).toEqual(named)
})

test.each([
  ['SIGKILL', false, ['TERM 5', 'TERM 6']],
  ['SIGTERM', false, ['TERM 5']],
  ['SIGHUP', true, []],
] as const)(
  'after a death by %s, TERM comes at once to a worker that cannot have had it',
  (signal, hadHangup, soon) => {
    const table = tableOf(rowOf(5, init), rowOf(6, init, { group: command }))
    expect(signalsAt(updateFamily(afterDeath(atStart, table, signal, hadHangup), table), 0)).toEqual(soon)
  },
)

test('Ctrl-C before the first look reaches a worker under su, whose shell is a zombie', () => {
  const table = { ...tableOf(su, under(5, 6, init)), zombies: [under(5, 5, command)] }
  expect(signalsAt(afterGroupSignal(atStart, table, 'SIGINT'), times.killAt)).toEqual(['KILL 4', 'KILL 6'])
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
    { ...rowOf(5, shell, withoutVariables), isOurs: false },
  ]
  #starts = 0

  act(what: string, choice: number): void {
    const row = this.rows[choice % this.rows.length]
    if (row === undefined) return
    const others = this.rows.filter((other) => other !== row)
    if (what === 'exit') this.rows = others.map((one) => (one.parent === row.pid ? { ...one, parent: init } : one))
    if (what === 'setsid') this.rows = [...others, { ...row, session: row.pid, group: row.pid }]
    if (what === 'title') this.rows = [...others, { ...row, hasCommandVariables: false }]
    if (what === 'su') this.rows = [...others, { ...row, name: 'su' }]
    if (what === 'trap') this.rows = [...others, { ...row, catchesSigterm: true }]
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
  let sigterms = 0
  const property = fc.property(steps, fc.array(steps), fc.boolean(), (before, later, toGroup) => {
    const machine = new Machine()
    for (const step of before) machine.act(...step)
    let family = (toGroup ? afterGroupSignal : beforeOwnSignal)(atStart, tableOf(...machine.rows), 'SIGTERM')
    const hadSigterm = machine.rows.filter(({ id, group }) => (toGroup ? group === run : id === atStart.commandId))
    const termed = new Set(hadSigterm.map(({ id }) => id))
    for (const [index, round] of [...later, []].entries()) {
      for (const step of round) machine.act(...step)
      const now = index === later.length ? times.killAt : Math.min(99, 20 * index)
      const due = dueSignals(updateFamily(family, tableOf(...machine.rows)), times, now)
      family = due.family
      const pids = due.sendings.map(({ pid }) => pid)
      const hit = machine.rows.filter(({ pid }) => pids.includes(pid))
      expect(hit.filter(({ isOurs }) => isOurs)).toHaveLength(pids.length)
      if (now < times.killAt) {
        for (const { id, parent } of hit) {
          expect(family.relatives.some(({ pid }) => pid === parent)).toBe(false)
          // A daemon's child is not watched, so the signal that it had is not known.
          if (!hadSigterm.some((row) => row.id === id && id !== atStart.commandId)) expect(termed).not.toContain(id)
          termed.add(id)
          sigterms += 1
        }
      } else if (toGroup && machine.rows.every(({ session }) => session === shell)) {
        expect(hit).toEqual(machine.rows.filter(({ isOurs }) => isOurs))
      }
    }
  })
  fc.assert(property, { numRuns: 500 })
  expect(sigterms).toBeGreaterThan(100)
})

test('after any stop, each process of the command that a look could see has had KILL or is named, and no stranger', () => {
  const acts = fc.constantFrom('fork', 'fork', 'fork', 'fork', 'exit', 'exit', 'setsid', 'title', 'su')
  const totals = { killed: 0, named: 0 }
  const steps = fc.array(fc.tuple(acts, fc.nat()), { minLength: 10, maxLength: 40 })
  const property = fc.property(steps, fc.constantFrom(...Object.values(stops)), (all, stop) => {
    const machine = new Machine()
    let family = atStart
    for (const step of all) {
      machine.act(...step)
      family = trace(family, tableOf(...machine.rows))
    }
    const before = tableOf(...machine.rows)
    const end = (id: string | undefined): void => {
      const index = machine.rows.findIndex((row) => row.id === id)
      if (index >= 0) machine.act('exit', index)
    }
    end(atStart.commandId)
    family = stop(family, before, tableOf(...machine.rows))
    const { relatives } = stop === stops['its own end'] ? family : updateFamily(family, tableOf(...machine.rows))
    expect(machine.rows.filter(({ id, isOurs }) => !isOurs && relatives.some((one) => one.id === id))).toEqual([])
    for (const { id } of relatives) end(id)
    const table = tableOf(...machine.rows)
    const named = leftovers(trace(family, table), table)
    expect(new Set(named)).toEqual(new Set(machine.rows.filter(({ isOurs }) => isOurs)))
    totals.killed += relatives.length
    totals.named += named.length
  })
  fc.assert(property, { numRuns: 500 })
  expect(Math.min(totals.killed, totals.named)).toBeGreaterThan(100)
})
