/** Starts `member.ts`, and calls its commands. */
import { Remote } from '../remote.js'
import type { DurableStage } from './accounts.js'
import type { Commands, MemberKind } from './member.js'

export class Pod extends Remote<Commands> {
  /** The member has not joined yet. */
  constructor(stage: DurableStage, kind: MemberKind = 'durable') {
    super('durable/member', { stage, kind })
  }
}
