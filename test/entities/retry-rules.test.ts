/** The rules of a call, as a table. */
import { describe, expect, it } from 'vitest'
import {
  afterResponse,
  type CallFacts,
  type CallState,
  firstState,
  stepAfter,
  withoutOwner,
} from '../../src/entities/caller/retry-rules.js'
import type { CallHop } from '../../src/entities/wire/exchange.js'
import { parseMemberId } from '../../src/format/names.js'

type Ended = Parameters<typeof stepAfter>[1]
/** The state and the facts name only what differs from an ordinary call. `changes` is what differs afterwards. */
type Row = [
  name: string,
  state: Partial<CallState>,
  ended: Ended,
  facts: Partial<CallFacts>,
  next: string,
  changes: Partial<CallState>,
]

const ordinary: CallFacts = { probe: undefined, isDefined: true, hasOutlivedFleet: false }
const why = 'it has moved'
const retry = { outcome: 'retry', why } as const
const unknown = { outcome: 'unknown', why } as const
const threw = { outcome: 'failed', error: { name: 'Error', message: 'no funds' } } as const
const config = { name: 'CoordinationError', message: 'no such method', code: 'CONFIG' }
const noMethod = { outcome: 'failed', error: { ...config, details: { option: 'method' } } } as const
const doubt = { isInDoubt: true }
const certain = { isInDoubt: false }
const behind = { why: 'its owner runs older code: no such method' }

const hopTo = (token: string): CallHop => ({
  member: parseMemberId('a'),
  url: new URL('http://a'),
  calls: { host: undefined, token, needsSecret: true, takesBatches: true },
  silence: undefined,
  warnUnreachable: () => undefined,
})

const rows: Row[] = [
  ['a refusal', {}, retry, {}, 'retry', { why }],
  ['a refusal in doubt', doubt, retry, {}, 'retry', { why }],
  ['a lost response', {}, unknown, {}, 'retry', { why, ...doubt }],
  ['a settled refusal', doubt, { ...retry, isSettled: true }, {}, 'retry with a new id', { why, ...certain }],
  ['a blocked owner', { lostOwners: 1 }, { ...retry, hasBlocked: true }, {}, 'retry', { why, lostOwners: 2 }],
  ['inner calls', {}, { ...retry, hasCalled: true }, {}, 'retry', { why, hasCalled: true }],
  ['a refusal after inner calls', { hasCalled: true }, retry, {}, 'retry', { why }],
  ['an answered probe', {}, retry, { probe: 'responded', hasOutlivedFleet: true }, 'repeat', {}],
  ['a lost probe', {}, unknown, { probe: 'no-response' }, 'retry', { why }],
  ['the last member stops', {}, unknown, { hasOutlivedFleet: true }, 'stop', { why, ...doubt }],
  ['a failure', {}, threw, {}, 'reject', {}],
  ['a failure in doubt', doubt, threw, { hasOutlivedFleet: true }, 'reject', certain],
  ['a failure with inner calls', {}, { ...threw, hasCalled: true }, {}, 'reject', { hasCalled: true }],
  ['a CONFIG that the method has thrown', {}, { outcome: 'failed', error: config }, {}, 'reject', {}],
  ['a method that nobody has', {}, noMethod, { isDefined: false }, 'reject', {}],
  ['an owner without the method', {}, noMethod, {}, 'awaitDeploy', behind],
  ['that owner, in doubt', doubt, noMethod, {}, 'awaitDeploy with a new id', { ...behind, ...certain }],
]

describe('the next step of a call', () => {
  it.each(rows)('%s', (_name, given, ended, facts, next, changes) => {
    const state = Object.freeze({ ...firstState, ...given })
    const step = stepAfter(state, ended, { ...ordinary, ...facts })
    expect(step.next + (step.needsNewId ? ' with a new id' : '')).toBe(next)
    expect(step.state).toEqual({ ...state, ...changes })
    if (step.next === 'reject') expect(ended).toMatchObject({ error: step.error })
  })

  it.each([
    ['the suspect refuses the call', 'old', retry, false],
    ['the suspect fails the call', 'old', threw, false],
    ['a process at its address does not know the call', 'old', unknown, true],
    ['another process refuses the call', 'new', retry, true],
  ])('%s, in a signed response', (_name, token, ended, stays) => {
    const state = { ...firstState, suspect: hopTo('old') }
    expect(afterResponse(state, hopTo(token), ended).suspect).toBe(stays ? state.suspect : undefined)
    expect(afterResponse(firstState, hopTo(token), ended)).toBe(firstState)
  })

  it.each([
    [false, 2],
    [true, 1],
  ])('a suspect that is gone, handed over: %s, makes %i lost owners', (hasHandedOver, lostOwners) => {
    expect(withoutOwner({ ...firstState, lostOwners: 1 }, hasHandedOver)).toEqual({ ...firstState, lostOwners })
  })
})
