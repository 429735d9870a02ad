/** The fleets, each with a table of its members that can be folded away. Elements are made once, so an update takes no focus. */
import { byId, cell, make, setText } from './overview.js'
import { tablePart } from './table.js'
import { clock, linkTo, linkToFleet, shownName } from './text.js'

/** @typedef {import('./model.js').Model} Model */
/** @typedef {import('./model.js').Member} Member */
/** @typedef {{ readonly element: HTMLDetailsElement, readonly sums: HTMLElement, readonly body: HTMLElement }} Group */
/** @typedef {{ readonly element: HTMLTableRowElement, readonly fleet: string, readonly member: Member }} Row */

const columns = ['State', 'Owns', 'Weight', 'Address', 'Version', 'Location', 'Last heard']
/** A fleet with more members is folded at first. */
const maxUnfolded = 12

export class Fleets {
  /** @type {Model} */
  #model
  /** @type {Map<string, Group>} */
  #groups = new Map()
  /** By role. @type {Map<string, Row>} */
  #rows = new Map()

  /** @param {Model} model */
  constructor(model) {
    this.#model = model
  }

  /** @param {readonly string[]} roles */
  update(roles) {
    const fleets = new Set(roles.flatMap((role) => this.#updateRow(role) ?? []))
    for (const fleet of fleets) this.#updateGroup(fleet)
    arrange(byId('fleet-list'), [...this.#groups])
    byId('fleets').hidden = this.#groups.size === 0
  }

  /** Returns the fleet that has changed by it. @param {string} role */
  #updateRow(role) {
    const { fleet, member } = this.#model.roles.get(role)?.status ?? {}
    const known = this.#rows.get(role)
    if (fleet === undefined || member === undefined) {
      known?.element.remove()
      this.#rows.delete(role)
      return known?.fleet
    }
    const element = known?.element ?? makeRow(role, member)
    this.#rows.set(role, { element, fleet, member })
    const { state, owned, weight, address, version, location, heardAt } = member
    const texts = [state, owned.toLocaleString(), weight, address, version, location, heardAt && clock(heardAt)]
    element.querySelectorAll('span').forEach((span, index) => {
      setText(span, shownName(String(texts[index] ?? '–')))
    })
    element.querySelector('.state')?.setAttribute('data-state', state)
    return fleet
  }

  /** @param {string} fleet */
  #updateGroup(fleet) {
    const rows = [...this.#rows].filter(([, row]) => row.fleet === fleet)
    const group = this.#groups.get(fleet) ?? makeGroup(fleet, rows.length <= maxUnfolded)
    if (rows.length === 0) {
      group.element.remove()
      this.#groups.delete(fleet)
      return
    }
    this.#groups.set(fleet, group)
    setText(group.sums, sumsOf(rows.map(([, { member }]) => member)))
    arrange(group.body, rows)
  }
}

/** @param {readonly Member[]} members */
export function sumsOf(members) {
  const states = [...new Set(members.map(({ state }) => state))].sort()
  const counts = states.map((state) => `${members.filter((member) => member.state === state).length} ${state}`)
  const owned = members.reduce((sum, member) => sum + member.owned, 0)
  return `Members: ${counts.join(', ')}. Entities and shards: ${owned.toLocaleString()}.`
}

/** Puts elements in the order of their names, and moves none that is in place. @param {Element} parent @param {[string, { element: Element }][]} named */
function arrange(parent, named) {
  let next = parent.firstElementChild
  for (const [, { element }] of named.sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (element === next) next = element.nextElementSibling
    else parent.insertBefore(element, next)
  }
}

/** @param {string} fleet @param {boolean} isOpen @returns {Group} */
function makeGroup(fleet, isOpen) {
  const [element, summary, sums] = [make('details', '', 'fleet'), make('summary'), make('span')]
  summary.append(make('strong', shownName(fleet)), ' ', sums)
  const head = tablePart('tr', 'row', ...['Member', ...columns].map((name) => tablePart('th', 'columnheader', name)))
  const body = tablePart('tbody', 'rowgroup')
  const table = tablePart('table', 'table', tablePart('thead', 'rowgroup', head), body)
  table.setAttribute('aria-label', `Members of ${shownName(fleet)}`)
  element.open = isOpen
  const [line, link] = [make('p'), make('a', `Load, drains and entities of ${shownName(fleet)}`)]
  link.href = linkToFleet({ fleet })
  line.append(link)
  element.append(summary, line, table)
  return { element, sums, body }
}

/** @param {string} role @param {Member} member */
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
