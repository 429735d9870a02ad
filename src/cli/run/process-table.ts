/** Lists the processes of this machine: from /proc on Linux, and from `ps` elsewhere. A zombie counts as gone. */
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { orUndefined } from '../../base/thrown.js'
import type { ProcessRow, ProcessTable } from './stop-rules.js'

/** The bit of SIGTERM in a mask of signals. */
const termBit = 1 << 14
const psWithinMs = 1_000

/** `marks` are the command's variables, as `NAME=value`. The table is empty if the system does not tell. */
export function processTable(marks: readonly string[]): ProcessTable {
  const isMarked = (pid: number): boolean => {
    const variables = orUndefined(() => readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0'))
    return variables !== undefined && marks.every((mark) => variables.includes(mark))
  }
  return { rows: processRows(), ownPid: process.pid, isMarked }
}

export function processRow(pid: number): ProcessRow | undefined {
  return processRows(pid)[0]
}

function processRows(onlyPid?: number): readonly ProcessRow[] {
  return process.platform === 'linux' ? rowsOfProc(onlyPid) : rowsOfPs(onlyPid)
}

function rowsOfProc(onlyPid?: number): readonly ProcessRow[] {
  // After `unshare --pid` without a new /proc, the numbers there are those of other processes.
  if (orUndefined(() => readlinkSync('/proc/self')) !== String(process.pid)) return []
  const pids = onlyPid === undefined ? (orUndefined(() => readdirSync('/proc')) ?? []).map(Number) : [onlyPid]
  return pids.filter(Number.isInteger).flatMap((pid) => rowOfProc(pid) ?? [])
}

function rowOfProc(pid: number): ProcessRow | undefined {
  const stat = orUndefined(() => readFileSync(`/proc/${pid}/stat`, 'latin1'))
  if (!stat) return undefined
  // The program's name may hold spaces and brackets. The numbers of the fields are those of proc(5).
  const afterName = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const field = (number: number): number => Number(afterName[number - 3])
  // A process whose first thread has ended looks like a zombie while its other threads work.
  if (/[ZX]/.test(afterName[0] ?? '') && field(20) <= 1) return undefined
  const catchesTerm = (field(34) & termBit) !== 0
  return { id: `${pid} ${field(22)}`, pid, parent: field(4), group: field(5), session: field(6), catchesTerm }
}

/** `ps` has no portable column for handlers or sessions. It only marks the leader of a session, so others get 0. */
export function rowsOfPs(onlyPid?: number): readonly ProcessRow[] {
  const columns = ['pid=', 'ppid=', 'pgid=', 'stat=', 'lstart='].flatMap((column) => ['-o', column])
  const which = onlyPid === undefined ? ['-A'] : ['-p', String(onlyPid)]
  // The watchdog must read the same start times as `run`, whatever the user's language and time zone.
  const env = { PATH: process.env.PATH, LC_ALL: 'C', TZ: 'UTC' }
  const { stdout } = spawnSync('ps', [...which, ...columns], { encoding: 'utf8', env, timeout: psWithinMs })
  const lines = (stdout ?? '').matchAll(/^ *(\d+) +(\d+) +(\d+) +([^Z ]\S*) +(\S.*?) *$/gm)
  return [...lines].map(([, pid, parent, group, state, start]) => ({
    id: `${pid} ${start}`,
    pid: Number(pid),
    parent: Number(parent),
    group: Number(group),
    session: state?.includes('s') ? Number(pid) : 0,
    catchesTerm: false,
  }))
}
