/**
 * Tells screen readers of new errors, and of their ends. They would otherwise read every change of the table.
 *
 * An error must last to be announced, because a lease expires for a moment before each normal takeover.
 */
import { wordingOf } from './findings.js'
import { shownFindings } from './model.js'
import { byId } from './overview.js'
import { shownName } from './text.js'

/** @typedef {import('./model.js').Model} Model */

const shortestErrorMs = 2_000
/** News are gathered for this long and announced together. */
const gatherMs = 2_500
const maxSaid = 3

export class Announcer {
  /** @type {Model} */
  #model
  /**
   * By role, the error that the reader knows of. One that was there when the page opened was not said.
   * @type {Map<string, { readonly words: string, readonly wasSaid: boolean }>}
   */
  #known = new Map()
  /**
   * By role, a new error, or empty words for the end of one. `since` is in ms of `performance.now()`.
   * @type {Map<string, { readonly words: string, readonly since: number }>}
   */
  #news = new Map()
  /**
   * Set while news are gathered.
   * @type {ReturnType<typeof setTimeout> | undefined}
   */
  #gathering = undefined
  /** Whether the page has had all roles once. Later errors are new. */
  #hasSettled = false

  /** @param {Model} model */
  constructor(model) {
    this.#model = model
  }

  /** @param {readonly string[]} roles */
  update(roles) {
    this.#hasSettled ||= this.#model.isSettled
    for (const role of roles) this.#take(role)
    if (this.#news.size > 0) this.#gathering ??= setTimeout(() => this.#say(), gatherMs)
  }

  /** @param {string} role */
  #take(role) {
    const status = this.#model.roles.get(role)?.status
    const error = status && shownFindings(status).find(({ severity }) => severity === 'error')
    const words = error === undefined ? '' : wordingOf(error.code).words
    const known = this.#known.get(role)
    // An outage hides an error, and does not end it.
    if (status?.state === 'unknown' || words === (known?.words ?? '')) this.#news.delete(role)
    else if (!known?.wasSaid && (words === '' || !this.#hasSettled)) this.#note(role, words, false)
    else if (words !== this.#news.get(role)?.words) this.#news.set(role, { words, since: performance.now() })
  }

  /**
   * @param {string} role
   * @param {string} words
   * @param {boolean} wasSaid
   */
  #note(role, words, wasSaid) {
    this.#news.delete(role)
    if (words === '') this.#known.delete(role)
    else this.#known.set(role, { words, wasSaid })
  }

  #say() {
    this.#gathering = undefined
    const lasting = [...this.#news].filter(([, { since }]) => performance.now() - since >= shortestErrorMs)
    for (const [role, { words }] of lasting) this.#note(role, words, true)
    this.update([])
    if (lasting.length === 0) return
    const ended = lasting.filter(([, { words }]) => words === '').length
    const sentences =
      lasting.length > maxSaid
        ? [`Roles with a new error: ${lasting.length - ended}.`, `Roles whose error has ended: ${ended}.`]
        : lasting.map(([role, { words }]) => `${shownName(role)}: ${words || this.#endingOf(role)}.`)
    // A screen reader may read only the part of a text that has changed, so the whole text is replaced.
    byId('announcer').textContent = sentences.join(' ')
  }

  /** @param {string} role */
  #endingOf(role) {
    const { state, holder } = this.#model.roles.get(role)?.status ?? {}
    return `the error has ended${state === 'held' && holder !== undefined ? `, and ${shownName(holder)} leads` : ''}`
  }
}
