import { expect, test } from 'vitest'
import type { Entry } from './evidence.js'
import { unexplainedMoves } from './moves.js'

const fault = { event: 'fault', process: 'run', beganAt: 10_000, at: 20_000 } as const
const move: Entry = { ...fault, kind: 'move wallet', unfinished: { from: 'a', to: 'b' }, failure: 'It stayed' }

test.each<[string, Entry, boolean]>([
  ['a fault of its source', { ...fault, kind: 'kill member', member: 'a' }, true],
  ['a deposed target', { ...fault, kind: 'depose member', streams: ['wallets/b'] }, true],
  ['an outage of a broker', { ...fault, kind: 'pause broker' }, true],
  ['a message that ends its target', { event: 'killed', process: 'run', at: 15_000, member: 'b' }, true],
  ['a fault of a third member', { ...fault, kind: 'kill member', member: 'c' }, false],
  ['a fault that had ended a lease before', { ...fault, kind: 'pause broker', beganAt: 0, at: 4_999 }, false],
  ['a later fault', { ...fault, kind: 'pause broker', beganAt: 20_001, at: 30_000 }, false],
])('whether an unfinished move is explained by %s', (_, other, isExplained) => {
  expect([...unexplainedMoves({ journal: [move, other], leaseMs: 5_000 })]).toEqual(isExplained ? [] : ['It stayed'])
})
