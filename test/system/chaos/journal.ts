/** Each process keeps a journal of JSON lines. A line is written before `note` returns, so kill -9 loses none. */
import { appendFileSync, openSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Entry, Note } from './checker/evidence.js'

export type Journal = (note: Note) => void

export function openJournal(folder: string, process: string): Journal {
  const file = openSync(join(folder, `${process}.jsonl`), 'a')
  return (note) => appendFileSync(file, `${JSON.stringify({ at: Date.now(), process, ...note })}\n`)
}

/** Leaves out a last line that is still being written. */
export function readJournals(folder: string): readonly Entry[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith('.jsonl'))
    .flatMap((name) => readFileSync(join(folder, name), 'utf8').split('\n').slice(0, -1))
    .map((line) => JSON.parse(line))
}
