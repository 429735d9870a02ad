/** What must hold of the story of a night, judged from the raw log and from what each call of the job did. */
import type { RunRow } from '../../../../src/format/notes/rows.js'
import { codeOf } from '../../../support/code-of.js'
import type { World } from '../world.js'
import { hasCrashedOut, lastRows, notesLogOf } from './notes-log.js'
import { clockSpreadMs, firstPauseMs } from './plan.js'

/** One call of the job. Times are true wall times. It has no end if its process was killed. */
export interface NightCall {
  readonly attempt: number
  readonly at: number
  readonly signal: AbortSignal
  end?: 'finished' | 'stopped' | 'thrown' | 'met an error of Kafka'
  endedAt?: number
}

export interface Night {
  readonly interrupted: 'run' | 'skip'
  readonly onError: 'retry' | undefined
  /** How many attempts the outside API fails. */
  readonly apiFailures: number
  readonly calls: NightCall[]
}

const limit = 5
const roundingMs = 2

export function isOver({ interrupted }: Night, row: RunRow | undefined): boolean {
  if (row?.outcome === 'interrupted') return interrupted === 'skip'
  return row !== undefined && row.outcome !== 'running' && row.retryAt === undefined
}

export function nightViolationsOf(world: World, night: Night): string[] {
  const { calls, interrupted, onError } = night
  const log = notesLogOf(world)
  const rows = lastRows(log)
  const found = isOver(night, rows.at(-1)) ? [] : ['the run has not ended']
  const inDoubt = calls.filter(({ end, signal }) => end === 'met an error of Kafka' || isInDoubt(signal)).length
  let failures = 0
  let pauses = 0
  for (const [index, row] of rows.entries()) {
    const { attempt, outcome, retryAt } = row
    const wrong = (what: string): void => void found.push(`attempt ${attempt} is ${outcome}, but ${what}`)
    const call = calls.find((one) => one.attempt === attempt)
    const hasThrown = outcome === 'failed' && call?.end === 'thrown'
    if (hasThrown) failures += 1
    if (outcome === 'interrupted' && retryAt !== undefined) pauses += 1
    if (attempt !== index + 1) wrong(`has row ${index + 1}`)
    if (outcome === 'done' && call?.end !== 'finished') wrong(`it has ${call?.end}`)
    if (outcome === 'failed' && !hasThrown && inDoubt < limit && !hasCrashedOut(log, row))
      wrong(`Kafka has ended only ${inDoubt} attempts`)
    if (pauses >= limit) wrong(`it is stall ${pauses}`)

    const isRetried = hasThrown && onError === 'retry' && failures < limit
    const isRepeated = outcome === 'interrupted' ? interrupted === 'run' : isRetried
    if (isRepeated !== index < rows.length - 1) wrong(isRepeated ? 'none follows' : 'another follows')
    if (!isRepeated) world.counts.note(`judged: a run ended as ${outcome}`)

    const next = calls.find((one) => one.attempt === attempt + 1)
    if (next === undefined || call?.endedAt === undefined || !(hasThrown || retryAt !== undefined)) continue
    world.counts.note(`judged: a pause after an attempt that is ${outcome}`)
    const pauseMs = firstPauseMs * 2 ** ((hasThrown ? failures : pauses) - 1)
    const waitedMs = next.at - call.endedAt
    if (waitedMs < pauseMs - clockSpreadMs - roundingMs) wrong(`the next began after ${waitedMs} of ${pauseMs} ms`)
  }
  return found
}

function isInDoubt({ reason }: AbortSignal): boolean {
  return codeOf(reason) === 'TERM_ENDED'
}
