/**
 * The fleets, each folded over a table of its members, and banners for their problems. Elements are made once, so an
 * update takes no focus.
 */
import { deadMemberRemedy } from './findings.js'
import {
  areAllDead,
  lastHeard,
  lateAdvice,
  messagesIn,
  rankOf,
  stateOf,
  sumsOf,
  unservedIn,
  unservedText,
  versionOf,
} from './members.js'
import { banner, byId, cell, make, setText } from './overview.js'
import { setChildren, tablePart } from './table.js'
import { linkTo, linkToFleet, shownName } from './text.js'

/** @typedef {import('./model.js').Model} Model */
/** @typedef {import('./model.js').Member} Member */
/**
 * @typedef {{
 *   readonly element: HTMLDetailsElement,
 *   readonly sums: HTMLElement,
 *   readonly body: HTMLElement,
 *   rank: number,
 *   isOpenedByFilter: boolean,
 * }} Group
 */
/**
 * @typedef {{
 *   readonly element: HTMLTableRowElement,
 *   readonly fleet: string,
 *   readonly member: Member,
 *   readonly rank: number,
 *   readonly words: string,
 * }} Row The filter searches `words`.
 */
/**
 * @typedef {{
 *   readonly title: string,
 *   readonly advice: string,
 *   readonly severity: string,
 *   applies(states: readonly string[], members: readonly Member[]): boolean,
 * }} Problem
 */

const columns = ['State', 'Last heard', 'Owns', 'Weight', 'Address', 'Version', 'Location']
/**
 * Worst first. A fleet is named under the first that applies.
 * @type {readonly Problem[]}
 */
const problems = [
  {
    title: 'Fleets with stored state and no member',
    advice: 'Start a member. If the fleet is retired, delete its state topic.',
    severity: 'error',
    applies: (states) => states.length === 0,
  },
  {
    title: 'Fleets without a live member',
    advice: 'Start a member.',
    severity: 'error',
    applies: areAllDead,
  },
  {
    title: 'Fleets with work that nobody serves',
    advice: 'Start a member.',
    severity: 'error',
    applies: (_, members) => unservedIn(members) !== undefined,
  },
  {
    title: 'Fleets with a dead member',
    advice: deadMemberRemedy.advice,
    severity: 'error',
    applies: (states) => states.includes('expired'),
  },
  {
    title: 'Fleets with a stuck message',
    advice: "Correct the cause, or discard the message. The fleet's page has the error and the commands.",
    severity: 'error',
    applies: (_, members) => messagesIn(members).stuck > 0,
  },
  {
    title: 'Fleets with a message that came back from a stale replica',
    advice: "They were already processed or discarded. The fleet's page has the command that lists them.",
    severity: 'error',
    applies: (_, members) => messagesIn(members).stopped > 0,
  },
  {
    title: 'Fleets with an overloaded member',
    advice: 'Add members.',
    severity: 'error',
    applies: (states) => states.includes('stranded'),
  },
  {
    title: 'Fleets with a member whose lease renewal is late',
    advice: lateAdvice,
    severity: 'warning',
    applies: (states) => states.includes('late'),
  },
  {
    title: 'Fleets with a blocked drain',
    advice: "Remove the cause, which the fleet's page names.",
    severity: 'warning',
    applies: (states) => states.includes('blocked'),
  },
]

export class Fleets {
  /** @type {Model} */
  #model
  /** @type {Map<string, Group>} */
  #groups = new Map()
  /**
   * By role.
   * @type {Map<string, Row>}
   */
  #rows = new Map()
  /**
   * The durable fleets without a member, as the console last named them.
   * @type {readonly string[]}
   */
  #unserved = []
  /** Whether the rows were made while no news could come. */
  #isCutOff = false
  /** The text of the filter, in lower case. */
  #filter = ''

  /** @param {Model} model */
  constructor(model) {
    this.#model = model
    const filter = /** @type {HTMLInputElement} */ (byId('filter'))
    filter.addEventListener('input', () => {
      this.#filter = filter.value.trim().toLowerCase()
      for (const group of this.#groups.values()) {
        if (group.isOpenedByFilter) group.element.open = false
        group.isOpenedByFilter = false
      }
      this.update([...this.#rows.keys()])
    })
    setInterval(() => this.#tick(), 1_000)
  }

  /** @param {readonly string[]} roles */
  update(roles) {
    const changed = this.#isCutOff === this.#model.isCutOff ? roles : [...roles, ...this.#rows.keys()]
    this.#isCutOff = this.#model.isCutOff
    const fleets = new Set(changed.flatMap((role) => this.#updateRow(role) ?? []))
    const before = this.#unserved
    if (this.#model.cluster !== undefined) this.#unserved = this.#model.cluster.unservedFleets ?? []
    for (const fleet of [...before, ...this.#unserved]) fleets.add(fleet)
    for (const fleet of fleets) this.#updateGroup(fleet)
    arrange(byId('fleet-list'), [...this.#groups])
    byId('fleets').hidden = this.#groups.size === 0
    byId('to-fleets').hidden = this.#groups.size === 0
    const all = this.#groups.size
    const shown = [...this.#groups.values()].filter(({ element }) => !element.hidden).length
    setText(byId('to-fleets'), `${shown === all ? '' : `${shown} of `}${all} ${all === 1 ? 'fleet' : 'fleets'} below`)
    const banners = problems.flatMap((problem, rank) => {
      const names = [...this.#groups].flatMap(([fleet, group]) => (group.rank === rank ? [fleet] : []))
      return names.length === 0 ? [] : [banner(problem, names.sort(), (fleet) => linkToFleet({ fleet }))]
    })
    setChildren(byId('fleet-findings'), banners)
  }

  #tick() {
    if (document.hidden || byId('overview').hidden) return
    for (const [role, { fleet }] of this.#rows) if (this.#groups.get(fleet)?.element.open) this.#updateRow(role)
  }

  /**
   * Returns the fleet that has changed by it.
   * @param {string} role
   */
  #updateRow(role) {
    const { status, receivedAt = 0 } = this.#model.roles.get(role) ?? {}
    const fleet = status?.fleet
    const member = status?.member && { ...status.member, isStale: this.#isCutOff }
    const known = this.#rows.get(role)
    if (fleet === undefined || member === undefined) {
      known?.element.remove()
      this.#rows.delete(role)
      return known?.fleet
    }
    const element = known?.element ?? makeRow(role, member)
    const { owned, weight, address, location } = member
    const [state, heard] = [stateOf(member), lastHeard(member, performance.now() - receivedAt)]
    const words = [role, state, address, versionOf(member), location].join('\n').toLowerCase()
    this.#rows.set(role, { element, fleet, member, rank: rankOf(member), words })
    const texts = [state, heard, owned.toLocaleString(), weight, address, versionOf(member), location]
    element.querySelectorAll('span').forEach((span, index) => {
      setText(span, shownName(String(texts[index] ?? '–')))
    })
    element.querySelector('.state')?.setAttribute('data-state', state)
    return fleet
  }

  /** @param {string} fleet */
  #updateGroup(fleet) {
    const rows = [...this.#rows].filter(([, row]) => row.fleet === fleet)
    const group = this.#groups.get(fleet) ?? makeGroup(fleet)
    if (rows.length === 0 && !this.#unserved.includes(fleet)) {
      group.element.remove()
      this.#groups.delete(fleet)
      return
    }
    this.#groups.set(fleet, group)
    const members = rows.map(([, { member }]) => member)
    const problem = problems.find(({ applies }) => applies(members.map(stateOf), members))
    group.rank = problem === undefined ? problems.length : problems.indexOf(problem)
    group.element.dataset.severity = problem?.severity ?? ''
    setText(group.sums, members.length === 0 ? unservedText : sumsOf(members))
    arrange(group.body, rows)
    const isMatch = `${fleet}\n${problem?.title ?? ''}`.toLowerCase().includes(this.#filter)
    for (const [, { element, words }] of rows) element.hidden = !isMatch && !words.includes(this.#filter)
    group.element.hidden = !isMatch && rows.every(([, { element }]) => element.hidden)
    // A member that matches must be in sight. The fleet opens only once, so that the user can fold it again.
    if (isMatch || group.element.hidden || group.element.open || group.isOpenedByFilter) return
    group.element.open = true
    group.isOpenedByFilter = true
  }
}

/**
 * Puts elements in the order of their ranks and names, and moves none that is in place.
 * @param {Element} parent
 * @param {[string, { element: Element, rank: number }][]} named
 */
function arrange(parent, named) {
  let next = parent.firstElementChild
  for (const [, { element }] of named.sort(([a, one], [b, other]) => one.rank - other.rank || (a < b ? -1 : 1))) {
    if (element === next) next = element.nextElementSibling
    else parent.insertBefore(element, next)
  }
}

/**
 * @param {string} fleet
 * @returns {Group}
 */
function makeGroup(fleet) {
  const [element, summary, sums] = [make('details', '', 'fleet'), make('summary'), make('span')]
  summary.append(make('strong', shownName(fleet)), ' ', sums)
  const head = tablePart('tr', 'row', ...['Member', ...columns].map((name) => tablePart('th', 'columnheader', name)))
  const body = tablePart('tbody', 'rowgroup')
  const table = tablePart('table', 'table', tablePart('thead', 'rowgroup', head), body)
  table.setAttribute('aria-label', `Members of ${shownName(fleet)}`)
  const [line, link] = [make('p'), make('a', `Load, drains and entities of ${shownName(fleet)}`)]
  link.href = linkToFleet({ fleet })
  line.append(link)
  element.append(summary, line, table)
  return { element, sums, body, rank: problems.length, isOpenedByFilter: false }
}

/**
 * @param {string} role
 * @param {Member} member
 */
function makeRow(role, { memberId }) {
  const link = make('a', shownName(memberId))
  link.href = linkTo(role)
  const cells = columns.map((label) => {
    const element = cell(label, 'number')
    element.append(make('span', '', label === 'State' ? 'state' : ''))
    return element
  })
  return tablePart('tr', 'row', tablePart('th', 'rowheader', link), ...cells)
}
