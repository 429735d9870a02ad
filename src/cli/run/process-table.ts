/** Lists the processes of this machine: from /proc on Linux, and from `ps` elsewhere. A zombie counts as gone. */
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { orUndefined } from '../../base/thrown.js'
import type { ProcessRow, ProcessTable } from './lineage.js'

/** Bits in a mask of signals. */
const hupBit = 1 << 0
const termBit = 1 << 14
const psWithinMs = 1_000
/** /proc counts in ticks of this length, whatever the kernel's own are. */
const msPerTick = 10

type Wanted = 'living' | 'also a zombie'

/**
 * `marks` are the command's variables, as `NAME=value`. On Linux, `onlyPids` limits the table. It is empty if the
 * system does not tell.
 */
export function processTable(marks: readonly string[], onlyPids?: readonly number[]): ProcessTable {
  const isMarked = (pid: number): boolean => {
    const variables = variablesOf(pid)
    return variables !== undefined && marks.every((mark) => variables.includes(mark))
  }
  const hasVariables = (pid: number): boolean => variablesOf(pid)?.some((entry) => /^\w+=/.test(entry)) ?? true
  const rows = process.platform === 'linux' ? rowsOfProc(onlyPids ?? runningPids(), 'living') : rowsOfPs()
  return { rows, ownPid: process.pid, isMarked, hasVariables }
}

/** Only Linux gives the row of a zombie. */
export function processRow(pid: number, wanted: Wanted = 'living'): ProcessRow | undefined {
  return (process.platform === 'linux' ? rowsOfProc([pid], wanted) : rowsOfPs(pid))[0]
}

/** Empty without /proc. */
export function runningPids(): readonly number[] {
  return (orUndefined(() => readdirSync('/proc')) ?? []).map(Number).filter(Number.isInteger)
}

/** Undefined without /proc, and for a process of another user. */
function variablesOf(pid: number): readonly string[] | undefined {
  return orUndefined(() => readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0'))
}

function rowsOfProc(pids: readonly number[], wanted: Wanted): readonly ProcessRow[] {
  // After `unshare --pid` without a new /proc, the numbers there are those of other processes.
  if (orUndefined(() => readlinkSync('/proc/self')) !== String(process.pid)) return []
  return pids.flatMap((pid) => rowOfProc(pid, wanted) ?? [])
}

function rowOfProc(pid: number, wanted: Wanted): ProcessRow | undefined {
  const stat = orUndefined(() => readFileSync(`/proc/${pid}/stat`, 'utf8'))
  if (!stat) return undefined
  // The program's name may hold spaces and brackets. The numbers of the fields are those of proc(5).
  const afterName = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const field = (number: number): number => Number(afterName[number - 3])
  // A process whose first thread has ended looks like a zombie while its other threads work.
  if (wanted === 'living' && /[ZX]/.test(afterName[0] ?? '') && field(20) <= 1) return undefined
  return {
    id: `${pid} ${field(22)}`,
    pid,
    parent: field(4),
    group: field(5),
    session: field(6),
    name: stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')')),
    startedAt: field(22) * msPerTick,
    catchesTerm: (field(34) & termBit) !== 0,
    ignoresHup: (field(33) & hupBit) !== 0,
  }
}

/**
 * `ps` has no portable column for handlers or sessions. It only marks the leader of a session, so each other process
 * gets a session that matches no other. Any process may be under `nohup`.
 */
export function rowsOfPs(onlyPid?: number): readonly ProcessRow[] {
  const columns = ['pid=', 'ppid=', 'pgid=', 'stat=', 'lstart=', 'ucomm='].flatMap((column) => ['-o', column])
  const which = onlyPid === undefined ? ['-A'] : ['-p', String(onlyPid)]
  // The watchdog must read the same start times as `run`, whatever the user's language and time zone.
  const env = { PATH: process.env.PATH, LC_ALL: 'C', TZ: 'UTC' }
  const { stdout } = spawnSync('ps', [...which, ...columns], { encoding: 'utf8', env, timeout: psWithinMs })
  const lines = (stdout ?? '').matchAll(/^ *(\d+) +(\d+) +(\d+) +([^Z ]\S*) +(\S.*?:\d\d \d{4}) *(.*?) *$/gm)
  return [...lines].map(([, pid, parent, group, state, start, name = '']) => ({
    id: `${pid} ${start}`,
    pid: Number(pid),
    parent: Number(parent),
    group: Number(group),
    session: state?.includes('s') ? Number(pid) : -Number(pid),
    name,
    // biome-ignore lint/style/noRestrictedGlobals: it reads no clock
    startedAt: Date.parse(`${start} UTC`),
    catchesTerm: false,
    ignoresHup: true,
  }))
}
