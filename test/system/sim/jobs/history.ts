/** What the callers of a story of jobs did and were told. Times are true wall times. */
import type { DueRun } from '../../../../src/index.js'

/** One short-lived process. */
export interface Visit {
  readonly life: string
  /** Whether no other process lives, the role is free, and the job is due. */
  readonly isAlone: boolean
  /** Whether the story kills it or refuses its requests. */
  readonly isHindered: boolean
  readonly from: number
  /** `led`, `undefined` or an error's code, and when it came. */
  acquired?: { readonly result: string; readonly at: number }
  /** What `runOncePer` resolved with. */
  hasRun?: boolean
}

/** One call of the job's function. */
export interface JobCall extends DueRun {
  readonly life: string
  readonly term: bigint
  readonly at: number
}

/** A note that a leader tried to store. */
export interface NoteWrite {
  /** Is also the value of the record that goes with it. */
  readonly text: string
  readonly hasRecord: boolean
  isAcked: boolean
}

/** What a leader read of the newest note, or of the newest record that goes with a note. */
export interface Recall {
  readonly call: 'lastNote' | 'table'
  readonly life: string
  readonly term: bigint
  readonly text: string | undefined
  /** The notes that this term had got acknowledged before. */
  readonly own: readonly string[]
}

export class JobHistory {
  readonly visits: Visit[] = []
  readonly jobCalls: JobCall[] = []
  readonly notes: NoteWrite[] = []
  readonly recalls: Recall[] = []
  inputs = 0
  /** In this time one scheduler led, and nothing disturbed it. */
  quiet: { readonly from: number; readonly to: number } | undefined
}
