/**
 * The searches that are made: each a set of bounds, small for every run and larger for the long form, and what they must reach together.
 *
 * A bound is a promise: within it nothing is left out.
 */
import type { SearchBounds, SearchResult } from './checker.js'
import { search } from './checker.js'
import { claimModel } from './claim-model.js'
import type { ClaimBounds } from './claim-world.js'
import { electionModel } from './election-model.js'
import type { Bounds } from './world.js'

export type Form = 'short' | 'long'

export interface Scenario {
  readonly name: string
  readonly search: (form: Form, bounds: SearchBounds) => SearchResult
}

const nothing: Bounds = {
  leaseTicks: 2,
  staggerTicks: 1,
  from: 'led',
  ticks: 5,
  startsBy: 0,
  crashes: 0,
  rejoins: 0,
  renamedRejoins: 0,
  twins: 0,
  leavings: 0,
  lateness: 0,
  lostAnswers: 0,
  rotations: 0,
  lateMarkers: 0,
}

function scenario(name: string, short: Partial<Bounds>, long: Partial<Bounds>): Scenario {
  const bounds = { short: { ...nothing, ...short }, long: { ...nothing, ...short, ...long } }
  return { name, search: (form, searchBounds) => search(electionModel(bounds[form]), searchBounds) }
}

function claims(name: string, short: ClaimBounds, long: Partial<ClaimBounds>): Scenario {
  const bounds = { short, long: { ...short, ...long } }
  return { name, search: (form, searchBounds) => search(claimModel(bounds[form]), searchBounds) }
}

export const scenarios: readonly Scenario[] = [
  scenario(
    'members that come one after the other',
    { from: 'empty', ticks: 3, startsBy: 1 },
    { ticks: 4, startsBy: 3 },
  ),
  scenario(
    'crashes before anybody led, with challenges a lease apart',
    { from: 'empty', staggerTicks: 2, ticks: 3, crashes: 2 },
    { ticks: 6, crashes: 3 },
  ),
  scenario('crashes', { ticks: 11, crashes: 2 }, { crashes: 3 }),
  scenario(
    'crashes and rejoins under the same id',
    { ticks: 5, crashes: 1, rejoins: 1 },
    { ticks: 5, crashes: 2, rejoins: 1 },
  ),
  scenario(
    'crashes and rejoins under another id',
    { ticks: 5, crashes: 1, renamedRejoins: 1 },
    { ticks: 5, crashes: 2, renamedRejoins: 1 },
  ),
  scenario('slow processes and late markers', { lateness: 3 }, { ticks: 6, lateness: 4 }),
  scenario(
    'a crash beside slow processes',
    { ticks: 4, crashes: 1, lateness: 2 },
    { ticks: 5, crashes: 1, lateness: 3 },
  ),
  scenario('twins of one id', { from: 'empty', ticks: 3, twins: 1 }, { ticks: 4, twins: 1, startsBy: 1 }),
  scenario(
    'resignations, withdrawals and a return',
    { ticks: 2, leavings: 2, rejoins: 1 },
    { ticks: 3, leavings: 2, rejoins: 1 },
  ),
  scenario(
    'commits in doubt',
    { ticks: 4, crashes: 1, lostAnswers: 1, lateness: 1 },
    { ticks: 5, crashes: 1, lostAnswers: 2, lateness: 1 },
  ),
  scenario('a first commit in doubt', { from: 'empty', ticks: 2, lostAnswers: 1 }, { ticks: 4, lostAnswers: 1 }),
  scenario(
    'a commit marker behind the next producer id',
    { ticks: 5, crashes: 1, rotations: 1, lateMarkers: 1 },
    { ticks: 4, crashes: 1, rejoins: 1 },
  ),
  claims(
    'claims of three members, and releases',
    { members: 3, claims: 3, releases: 1, evictions: 0, rejoins: 0 },
    { claims: 4 },
  ),
  claims(
    'claims beside evictions',
    { members: 2, claims: 2, releases: 1, evictions: 1, rejoins: 1 },
    { claims: 3, evictions: 2 },
  ),
  scenario('a longer lease', { leaseTicks: 3, staggerTicks: 2, ticks: 9, crashes: 2 }, { ticks: 12, crashes: 3 }),
]

/** What has to be reached, by one search or another. */
export const sightsToReach: readonly string[] = [
  'a first start',
  'a rejoin under the same id',
  'a rejoin under another id',
  'a twin',
  'a registration',
  'a registration again',
  'a registration on old knowledge',
  'a withdrawal',
  'a candidate looked at',
  'a term',
  'a renewal',
  'a renewal committed',
  'a renewal fenced',
  'a first commit fenced',
  'a minter fenced',
  'a commit in doubt',
  'a resignation',
  'a lease expired for its holder',
  'a calm long enough for a leader',
  'a challenge by rank 0',
  'a challenge by rank 1',
  'a challenge by rank 2',
  'a challenge by predecessor',
  'a challenge by ended-token',
  'a whole length waited behind others',
  'a mint over unknown',
  'a mint over Empty',
  'a mint over Ongoing',
  'a mint over CompleteCommit',
  'a mint over CompleteAbort',
  'a stranger waited for',
  'a stranger outwaited',
  'a transaction just being finished',
  'a transaction timed out',
  'a holder deposed that is alive',
  'a renewal between the read and the mint',
  'the holder swept',
  'a waiting member swept',
  'a living member swept',
  'superseded by a registration',
  'superseded by a lease',
  'superseded between mint and lease',
  'a loss read: fenced',
  'a loss read: superseded',
  'a rotated producer id',
  'a commit without its marker',
  "a commit marker behind a newer token's mint",
  'a late commit folded behind newer records',
  'a claim',
  'a claim that is owned',
  'a claim that is contested',
  'a claim that is overtaken',
  'a claim won',
  'a commit refused',
  'a release',
  'an eviction of one that is serving',
  'an eviction of one that is deciding',
  'a member that joined again',
]

/** What only the bounds of the long form reach. */
export const sightsOfTheLongForm: readonly string[] = ['a challenge by rank none']
