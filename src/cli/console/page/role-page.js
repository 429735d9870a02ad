/**
 * The page of one role: its state, who waits, and who led when. It requests the past terms when it is opened, and after
 * each change of the role.
 */
import { deadMemberRemedy, remedyFor, wordingOf } from './findings.js'
import { hasUnconfirmedStandbys, lastChange, shownFindings, shownState } from './model.js'
import { byId, cell, make, remedyParts, setText, showLease } from './overview.js'
import { setChildren } from './patch.js'
import { showRuns } from './runs.js'
import { clock, duration, endingText, shownName, stateMeanings } from './text.js'

/** @typedef {import('./model.js').Model} Model */
/** @typedef {import('./model.js').Known} Known */
/**
 * @typedef {{
 *   readonly holder: string,
 *   readonly token: string,
 *   readonly term: string,
 *   readonly termExact: boolean,
 *   readonly beganAt: string,
 *   readonly beganExact: boolean,
 *   readonly ending: string,
 *   readonly endedAt?: string,
 *   readonly silentSince?: string,
 *   readonly knownUntil?: number | undefined,
 * }} Term `knownUntil` is the start of an outage, after which nobody knows whether the term went on.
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
  #hasAsked = false

  /** @param {Model} model */
  constructor(model) {
    this.#model = model
    setInterval(() => this.#tick(), 1_000)
  }

  /**
   * Shows the role, or nothing.
   * @param {string | undefined} role
   */
  show(role) {
    if (role === this.#role) return
    this.#role = role
    showRuns(role)
    this.#history = undefined
    this.#factsFor = ''
    this.#hasAsked = false
    hues.clear()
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
    const known = this.#model.shown(this.#role ?? '')
    const heard = this.#model.roles.get(this.#role ?? '')
    byId('role-missing').hidden = known !== undefined || !this.#model.isSettled || !this.#hasAsked
    for (const part of ['role-summary', 'role-body']) byId(part).hidden = known === undefined
    if (known === undefined || heard === undefined) {
      // If the role comes back, it may have another past.
      if (this.#factsFor !== '') this.#history = undefined
      this.#factsFor = ''
      return
    }
    const { holder, term, token, termExact, beganAt, authority, roster, recentTerms, lease } = known.status
    const state = shownState(known.status)
    const notes = shownFindings(known.status).map(({ code, severity }) => {
      const note = make('li', `${wordingOf(code).words}.`, 'banner')
      note.dataset.severity = severity
      note.dataset.key = code
      const isDeadMember = known.status.fleet !== undefined && wordingOf(code).mayBeRetired
      note.append(...remedyParts(isDeadMember ? deadMemberRemedy : remedyFor(code, [known.status.role])))
      return note
    })
    setChildren(byId('role-findings'), notes)
    const members = roster.map(({ memberId }) => make('li', shownName(memberId)))
    setChildren(byId('role-queue'), members)
    byId('role-queue-empty').hidden = members.length > 0
    byId('role-queue-doubt').hidden = !hasUnconfirmedStandbys(known.status)
    // `lastChange` dates the last status that Kafka gave, and not what the console makes of it.
    const sinceAt = state === 'unknown' ? this.#model.staleSince(heard.status) : lastChange(known.status)
    const seen = state !== 'unknown' && sinceAt !== Number(beganAt) ? 'seen ' : ''
    const since = sinceAt === undefined || state !== known.status.state ? '' : `, ${seen}since ${clock(sinceAt)}`
    const length = lease === undefined ? 0 : Number(lease.deadline) - Number(lease.grantedAt)
    const left = make('span', '', 'lease')
    const meter = left.appendChild(make('meter'))
    meter.setAttribute('aria-label', 'Lease left')
    showLease(meter, left.appendChild(make('span')), known)
    const { coordinatorToken } = known.status
    const chip = make('span', state, 'state')
    chip.dataset.state = state
    const stateFact = make('span')
    stateFact.append(chip, ` ${stateMeanings[state] ?? ''}${since}`)
    setChildren(byId('role-facts'), [
      ...fact('State', stateFact),
      ...fact('Holder', holder === undefined ? '–' : shownName(holder)),
      ...fact('Term', term === undefined ? '–' : termExact ? term : `${term} or smaller`),
      ...(beganAt === undefined ? [] : fact('Term began', clock(Number(beganAt)))),
      ...fact('Recent terms', recentTerms === undefined ? '–' : `${recentTerms} in the last 5 min`),
      ...fact('Token', token === undefined ? '–' : `${token}, ${authorityWords[authority] ?? authority}`),
      ...(coordinatorToken === undefined || coordinatorToken === token
        ? []
        : fact("Broker's newest token", coordinatorToken)),
      ...fact('Lease left', left),
      ...(lease === undefined ? [] : fact('Lease', `${duration(length)} from each renewal`)),
    ])
    const factsFor = JSON.stringify([state, holder, term, recentTerms])
    if (this.#factsFor === factsFor) return
    this.#factsFor = factsFor
    this.#askIn(settleMs)
    this.#showHistory()
  }

  /**
   * A waiting request is not put off, or a role that changes all the time would never get one.
   * @param {number} ms
   */
  #askIn(ms) {
    this.#asking ??= setTimeout(() => void this.#ask(), ms)
  }

  /**
   * The terms that were read, newest first, brought up to the role's status, which comes sooner.
   * @returns {readonly Term[]}
   */
  #terms() {
    const status = this.#model.roles.get(this.#role ?? '')?.status
    if (status === undefined || this.#history === undefined) return []
    const { state, holder = '', token, term = '', termExact, beganAt = String(status.observedAt) } = status
    const terms = this.#history.terms.slice(0, maxTermsShown)
    if (token !== undefined && !terms.some((one) => one.token === token))
      terms.unshift({ holder, token, term, termExact, beganAt, beganExact: true, ending: 'open' })
    const firstEnded = state === 'vacant' ? 0 : 1
    const knownUntil = this.#model.staleSince(status)
    return terms.map((one, index) => {
      const isOvertaken = (one.ending === 'open' && index >= firstEnded) || (one.ending === 'expired' && index > 0)
      return isOvertaken ? { ...one, ending: 'unread' } : { ...one, knownUntil }
    })
  }

  #tick() {
    const known = this.#role === undefined ? undefined : this.#model.roles.get(this.#role)
    if (known === undefined || document.hidden) return
    this.#render()
    const terms = this.#terms()
    const length = byId('role-terms').querySelector('[data-label="Duration"]')
    if (terms[0] !== undefined && length !== null) setText(length, lengthOf(terms[0], 0))
    drawStrip(terms)
  }

  async #ask() {
    clearTimeout(this.#asking)
    this.#asking = undefined
    const role = this.#role
    if (role === undefined) return
    const history = await historyOf(role)
    if (role !== this.#role) return
    this.#hasAsked = true
    this.#history = history ?? this.#history
    this.#render()
    this.#showHistory()
    if (history === undefined || history.problem !== undefined) this.#askIn(askAgainMs)
  }

  #showHistory() {
    const note = byId('role-history-note')
    const terms = this.#terms()
    setChildren(byId('role-terms'), terms.map(termRow))
    drawStrip(terms)
    if (this.#history === undefined) return setText(note, 'Reading the log …')
    const { startedAt, problem } = this.#history
    const seen = `the terms that the console has seen since ${clock(startedAt)}`
    setText(
      note,
      problem === undefined
        ? `Shows ${seen}, and earlier ones that compaction has not removed yet.`
        : `Shows only ${seen} and those that it has read earlier, because the coordination topic could not be read: ${problem}.`,
    )
  }
}

/**
 * Undefined if the console does not know the role yet, or does not respond.
 * @param {string} role
 * @returns {Promise<History | undefined>}
 */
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
  unknown: 'not checked with the broker',
}

/**
 * @param {string} name
 * @param {string | Node} value
 */
function fact(name, value) {
  const description = make('dd')
  description.dataset.key = name
  description.append(value)
  return [make('dt', name), description]
}

/**
 * @param {Term} term
 * @param {number} index
 */
function termRow(term, index) {
  const row = make('tr')
  row.setAttribute('role', 'row')
  row.dataset.key = term.token
  const holder = make('th', '', 'role')
  holder.setAttribute('role', 'rowheader')
  holder.scope = 'row'
  const swatch = make('span', '', 'swatch')
  swatch.style.background = hueOf(term.holder)
  holder.append(swatch, shownName(term.holder))
  const cells = [
    ['Term', term.termExact ? term.term : `≤ ${term.term}`],
    ['Token', term.token],
    ['From', term.beganExact ? clock(Number(term.beganAt)) : `before ${clock(Number(term.beganAt))}`],
    ['Duration', lengthOf(term, index)],
    ['Ending', endingText(term)],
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
 * @param {Term} term
 * @param {number} index 0 for the newest term
 */
function timesOf({ beganAt, ending, endedAt, silentSince, knownUntil = Date.now() }, index) {
  const to = ending === 'open' || (ending === 'expired' && index === 0) ? knownUntil : Number(endedAt)
  const from = Number(beganAt)
  return { from, silentFrom: Math.min(to, Math.max(from, Number(silentSince ?? to))), to }
}

/**
 * @param {Term} term
 * @param {number} index
 */
function lengthOf(term, index) {
  const { from, silentFrom, to } = timesOf(term, index)
  if (Number.isNaN(to)) return '–'
  const silence = silentFrom < to ? `, then silent for ${duration(to - silentFrom)}` : ''
  const ledMs = Math.max(0, silentFrom - from)
  const isExact = term.beganExact && (term.ending !== 'open' || term.knownUntil === undefined)
  return `${isExact ? '' : 'over '}${ledMs < 1_000 ? `${ledMs} ms` : duration(ledMs)}${silence}`
}

/**
 * One bar for each term and one for its silence, from left to right, to scale, above a time axis.
 * @param {readonly Term[]} terms newest first
 */
function drawStrip(terms) {
  const spans = terms
    .flatMap((term, index) => {
      const { from, silentFrom, to } = timesOf(term, index)
      const led = { holder: term.holder, from, to: silentFrom }
      return silentFrom < to ? [{ holder: undefined, from: silentFrom, to }, led] : [led]
    })
    .filter(({ from, to }) => Number.isFinite(from) && Number.isFinite(to))
  const first = Math.min(...spans.map(({ from }) => from))
  const last = Math.max(Date.now(), ...spans.map(({ to }) => to))
  const ticks = spans.length === 0 ? [] : [first, (first + last) / 2, last]
  setChildren(
    byId('role-axis'),
    ticks.map((at) => make('span', clock(at))),
  )
  const bars = spans.map(({ holder, from, to }) => {
    const rect = document.createElementNS('http://www.w3.org/2000/svg', 'rect')
    const scale = 1_000 / Math.max(1, last - first)
    rect.setAttribute('x', String((from - first) * scale))
    rect.setAttribute('width', String(Math.max(3, (to - from) * scale)))
    rect.setAttribute('height', '24')
    if (holder === undefined) rect.classList.add('silent')
    else rect.style.fill = hueOf(holder)
    return rect
  })
  byId('role-strip').replaceChildren(...bars)
}

/** Okabe and Ito's colours, which colour-blind readers can tell apart, with grey for black. */
const palette = ['#0072b2', '#e69f00', '#009e73', '#cc79a7', '#56b4e9', '#d55e00', '#f0e442', '#888888']
/** @type {Map<string, number>} */
const hues = new Map()

/**
 * Holders get the colours in rotation, so that no two of eight share one.
 * @param {string} name
 */
function hueOf(name) {
  const index = hues.get(name) ?? hues.size
  hues.set(name, index)
  return palette[index % palette.length] ?? ''
}
