/**
 * The page of one role: its state, who waits, and who led when. It requests the past terms when it is opened, and after each change of the role.
 */
import { shownState } from './model.js'
import { byId, cell, make, setText, showLease } from './overview.js'
import { showRuns } from './runs.js'
import { clock, duration, endingWords, findingWords, shownName, stateMeanings } from './text.js'

/** @typedef {import('./model.js').Model} Model */
/** @typedef {import('./model.js').Known} Known */
/**
 * @typedef {{
 *   readonly holder: string, readonly token: string, readonly term: string, readonly termExact: boolean, readonly beganAt: string,
 *   readonly beganExact: boolean, readonly ending: string, readonly endedAt?: string, readonly silentSince?: string,
 * }} Term
 * @typedef {{ readonly startedAt: number, readonly problem?: string, readonly terms: readonly Term[] }} History
 */

/** A hand-over is two or three changes, after which the past terms are requested once. */
const settleMs = 500
/** After this time the past terms are requested again if the log could not be read. */
const askAgainMs = 5_000
const maxTermsShown = 200

export class RolePage {
  /** @type {Model} */
  #model
  /** @type {string | undefined} */
  #role = undefined
  /** @type {History | undefined} */
  #history = undefined
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #asking = undefined
  #factsFor = ''
  #meter = make('meter')
  #left = make('span')

  /** @param {Model} model */
  constructor(model) {
    this.#model = model
    this.#meter.setAttribute('aria-label', 'Lease left')
    setInterval(() => this.#tick(), 1_000)
  }

  /** Shows the role, or nothing. @param {string | undefined} role */
  show(role) {
    if (role === this.#role) return
    this.#role = role
    showRuns(role)
    this.#history = undefined
    this.#factsFor = ''
    clearTimeout(this.#asking)
    if (role === undefined) return
    setText(byId('role-title'), shownName(role))
    this.#showHistory()
    this.#render()
    void this.#ask()
  }

  /** @param {readonly string[]} roles */
  update(roles) {
    if (this.#role === undefined) return
    // A role that the console does not know is reported as missing when all others have been received.
    if (roles.includes(this.#role) || !this.#model.roles.has(this.#role)) this.#render()
  }

  #render() {
    const known = this.#role === undefined ? undefined : this.#model.roles.get(this.#role)
    byId('role-missing').hidden = known !== undefined || !this.#model.isSettled
    byId('role-body').hidden = known === undefined
    if (known === undefined) return
    const { holder, term, token, termExact, beganAt, authority, changedAt, roster, findings, lease } = known.status
    const state = shownState(known.status)
    const notes = findings.map(({ code, severity }) => {
      const note = make('li', findingWords[code] ?? code, 'banner')
      note.dataset.severity = severity
      return note
    })
    byId('role-findings').replaceChildren(...notes)
    const members = roster.map(({ memberId }) => make('li', shownName(memberId)))
    byId('role-queue').replaceChildren(...members)
    byId('role-queue-empty').hidden = members.length > 0
    const since = changedAt === undefined || state === 'fenced' ? '' : `, since ${clock(changedAt)}`
    const length = lease === undefined ? 0 : Number(lease.deadline) - Number(lease.grantedAt)
    const left = make('span', '', 'lease')
    left.append(this.#meter, this.#left)
    showLease(this.#meter, this.#left, known)
    const { coordinatorToken } = known.status
    const chip = make('span', state, 'state')
    chip.dataset.state = state
    const stateFact = make('span')
    stateFact.append(chip, ` ${stateMeanings[state] ?? ''}${since}`)
    byId('role-facts').replaceChildren(
      ...fact('State', stateFact),
      ...fact('Holder', holder === undefined ? '–' : shownName(holder)),
      ...fact('Term', term === undefined ? '–' : termExact ? term : `${term} or smaller`),
      ...(beganAt === undefined ? [] : fact('Term began', clock(Number(beganAt)))),
      ...fact('Token', token === undefined ? '–' : `${token}, ${authorityWords[authority] ?? authority}`),
      ...(coordinatorToken === undefined || coordinatorToken === token
        ? []
        : fact("Broker's newest token", coordinatorToken)),
      ...fact('Lease left', left),
      ...(lease === undefined ? [] : fact('Lease', `${duration(length)} from each renewal`)),
    )
    const factsFor = JSON.stringify([state, holder, term])
    if (this.#factsFor !== '' && this.#factsFor !== factsFor) {
      clearTimeout(this.#asking)
      this.#asking = setTimeout(() => void this.#ask(), settleMs)
    }
    this.#factsFor = factsFor
  }

  #tick() {
    const known = this.#role === undefined ? undefined : this.#model.roles.get(this.#role)
    if (known === undefined || document.hidden) return
    showLease(this.#meter, this.#left, known)
    const terms = this.#history?.terms.slice(0, maxTermsShown) ?? []
    const length = byId('role-terms').querySelector('[data-label="Duration"]')
    if (terms[0] !== undefined && length !== null) setText(length, lengthOf(terms[0], 0))
    byId('role-strip').replaceChildren(...stripOf(terms))
  }

  async #ask() {
    const role = this.#role
    if (role === undefined) return
    const history = await historyOf(role)
    if (role !== this.#role) return
    if (history !== undefined) {
      this.#history = history
      this.#showHistory()
    }
    if (history !== undefined && history.problem === undefined) return
    clearTimeout(this.#asking)
    this.#asking = setTimeout(() => void this.#ask(), askAgainMs)
  }

  #showHistory() {
    const note = byId('role-history-note')
    const rows = byId('role-terms')
    const strip = byId('role-strip')
    const history = this.#history
    if (history === undefined) {
      setText(note, 'Reading the log …')
      rows.replaceChildren()
      strip.replaceChildren()
      return
    }
    const { startedAt, problem, terms } = history
    const seen = `the terms that the console has seen since ${clock(startedAt)}`
    setText(
      note,
      problem === undefined
        ? `Shows ${seen}, and earlier ones that compaction has not removed yet.`
        : `Shows only ${seen}, because the coordination topic could not be read: ${problem}.`,
    )
    rows.replaceChildren(...terms.slice(0, maxTermsShown).map(termRow))
    strip.replaceChildren(...stripOf(terms.slice(0, maxTermsShown)))
  }
}

/** Undefined if the console does not know the role yet, or does not answer. @param {string} role @returns {Promise<History | undefined>} */
async function historyOf(role) {
  try {
    const response = await fetch(`/api/roles?role=${encodeURIComponent(role)}`)
    return response.ok ? (await response.json()).history : undefined
  } catch {
    return undefined
  }
}

/** @type {Readonly<Record<string, string>>} */
const authorityWords = {
  current: 'which the broker confirms as the newest',
  superseded: 'which the broker has fenced',
  unknown: 'not checked with the broker yet',
}

/** @param {string} name @param {string | Node} value */
function fact(name, value) {
  const description = make('dd')
  description.append(value)
  return [make('dt', name), description]
}

/** @param {Term} term @param {number} index */
function termRow(term, index) {
  const row = make('tr')
  row.setAttribute('role', 'row')
  const holder = make('th', '', 'role')
  holder.setAttribute('role', 'rowheader')
  holder.scope = 'row'
  const swatch = make('span', '', 'swatch')
  swatch.dataset.hue = String(hueOf(term.holder))
  holder.append(swatch, shownName(term.holder))
  const cells = [
    ['Term', term.termExact ? term.term : `≤ ${term.term}`],
    ['Token', term.token],
    ['From', term.beganExact ? clock(Number(term.beganAt)) : `before ${clock(Number(term.beganAt))}`],
    ['Duration', lengthOf(term, index)],
    ['Ended by', endingWords[term.ending] ?? term.ending],
  ].map(([label = '', text = '']) => {
    const element = cell(label)
    element.textContent = text
    return element
  })
  row.append(holder, ...cells)
  return row
}

/**
 * When a term began, fell silent and ended. The silence of the newest term lasts until something follows it.
 * @param {Term} term @param {number} index 0 for the newest term
 */
function timesOf({ beganAt, ending, endedAt, silentSince }, index) {
  const to = ending === 'open' || (ending === 'expired' && index === 0) ? Date.now() : Number(endedAt)
  const from = Number(beganAt)
  return { from, silentFrom: Math.min(to, Math.max(from, Number(silentSince ?? to))), to }
}

/** @param {Term} term @param {number} index */
function lengthOf(term, index) {
  const { from, silentFrom, to } = timesOf(term, index)
  if (Number.isNaN(to)) return '–'
  const silence = silentFrom < to ? `, then silent for ${duration(to - silentFrom)}` : ''
  return `${term.beganExact ? '' : 'over '}${duration(silentFrom - from)}${silence}`
}

/** One bar for each term and one for its silence, from left to right, to scale. @param {readonly Term[]} terms newest first */
function stripOf(terms) {
  const spans = terms
    .flatMap((term, index) => {
      const { from, silentFrom, to } = timesOf(term, index)
      const led = { holder: term.holder, from, to: silentFrom }
      return silentFrom < to ? [{ holder: undefined, from: silentFrom, to }, led] : [led]
    })
    .filter(({ from, to }) => Number.isFinite(from) && Number.isFinite(to))
  const first = Math.min(...spans.map(({ from }) => from))
  const last = Math.max(...spans.map(({ to }) => to))
  return spans.map(({ holder, from, to }) => {
    const rect = document.createElementNS('http://www.w3.org/2000/svg', 'rect')
    const scale = 1_000 / Math.max(1, last - first)
    rect.setAttribute('x', String((from - first) * scale))
    rect.setAttribute('width', String(Math.max(1, (to - from) * scale)))
    rect.setAttribute('height', '24')
    if (holder === undefined) rect.classList.add('silent')
    else rect.dataset.hue = String(hueOf(holder))
    return rect
  })
}

/** One of eight colours. A name always has the same one. @param {string} name */
function hueOf(name) {
  let sum = 0
  for (const character of name) sum = (sum * 31 + (character.codePointAt(0) ?? 0)) % 65_521
  return sum % 8
}
