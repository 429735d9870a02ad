/**
 * The page of a fleet: asks the console every 2 s for the members, the page of entities or the entity that the address
 * names.
 */
import { banner, entitiesContent, entityContent, link, membersContent } from './fleet-tables.js'
import { messagesIn } from './members.js'
import { byId, make, setText } from './overview.js'
import { StuckQueues } from './stuck-queues.js'
import { fillTable, setChildren } from './table.js'
import { linkToFleet, shownName } from './text.js'

/** @typedef {import('./fleet-tables.js').Query} Query */
/** @typedef {import('./fleet-tables.js').Content} Content */

const askEveryMs = 2_000
const typingMs = 200

export class FleetPage {
  #filter = /** @type {HTMLInputElement} */ (byId('fleet-filter'))
  #asking = new AbortController()
  /**
   * A history costs a read of the whole log, so it is kept until the term changes.
   * @type {{ key: string, owners: import('./fleet-tables.js').Term[] } | undefined}
   */
  #history
  /**
   * The queues of the page that is shown.
   * @type {StuckQueues | undefined}
   */
  #queues
  /**
   * What is shown, with the filter as typed.
   * @type {Query | undefined}
   */
  #query

  /** @param {Query | undefined} query */
  show(query) {
    this.#asking.abort()
    this.#query = query
    this.#queues?.close()
    if (query === undefined) return
    const { fleet } = query
    this.#queues = new StuckQueues(fleet)
    const home = Object.assign(make('a', 'Overview'), { href: '/' })
    setChildren(byId('fleet-links'), [
      home,
      link('Members', { fleet }),
      link('By load', { fleet, order: 'load' }),
      link('Entities', { fleet, contains: '' }),
    ])
    setText(byId('fleet-title'), titleOf(query))
    byId('fleet-search').hidden = !isList(query)
    this.#filter.value = query.contains ?? ''
    this.#filter.oninput = () => {
      const filtered = { ...query, contains: this.#filter.value, after: '' }
      history.replaceState(undefined, '', linkToFleet(filtered))
      void this.#poll(filtered, typingMs)
    }
    draw({ summary: 'Reading …', columns: [], rows: [] })
    void this.#poll(query, 0)
  }

  /**
   * Reads again at once if one of these roles belongs to the fleet.
   * @param {readonly string[]} roles
   */
  leasesExpired(roles) {
    const query = this.#query
    if (query !== undefined && roles.some((role) => role.startsWith(`${query.fleet}/`))) void this.#poll(query, 0)
  }

  /**
   * @param {Query} query
   * @param {number} firstAfterMs
   */
  async #poll(query, firstAfterMs) {
    this.#query = query
    this.#asking.abort()
    this.#asking = new AbortController()
    const { signal } = this.#asking
    for (let pauseMs = firstAfterMs; !signal.aborted; pauseMs = askEveryMs) {
      await new Promise((resolve) => setTimeout(resolve, pauseMs))
      if (document.hidden) continue
      try {
        draw(await this.#read(query, signal))
      } catch (error) {
        if (!signal.aborted) showProblem(`Not up to date: ${error instanceof Error ? error.message : error}`)
      }
    }
  }

  /**
   * @param {Query} query
   * @param {AbortSignal} signal
   * @returns {Promise<Content>}
   */
  async #read(query, signal) {
    /** @param {string} part */
    const ask = async (part, parameters = query) => {
      const response = await fetch(`/api/fleet/${part}?${new URLSearchParams(parameters)}`, { signal })
      const body = await response.json()
      if (!response.ok) throw new Error(body.error)
      return body
    }
    if (isList(query)) {
      const page = await ask('entities')
      const { fleet, contains: entity = '' } = query
      // The entities of partitions are in no list, so the filter's text is also looked up as a name.
      const isName = page.partitions !== undefined && entity !== '' && !entity.startsWith('/')
      return entitiesContent(query, page, isName ? await ask('entity', { fleet, entity }) : undefined)
    }
    if (query.entity === undefined)
      return membersContent(query, await ask('members'), (stuck) => this.#queues?.of(stuck))
    const status = await ask('entity')
    const members = status.partition === undefined ? [] : (await ask('members', { fleet: query.fleet })).members
    const stuck = messagesIn(members).stuckMessages.find(({ entity }) => entity === status.entity)
    const waiting = { stuck, paused: messagesIn(members).pausedEntities.find(({ entity }) => entity === status.entity) }
    const key = `${query.fleet}/${query.entity}/${status.term}`
    if (this.#history?.key !== key) {
      draw(entityContent(query, status, status.owner === undefined ? [] : [status], waiting))
      this.#history = { key, owners: (await ask('history')).owners }
    }
    return entityContent(query, status, this.#history.owners, waiting, stuck && this.#queues?.of(stuck))
  }
}

/** @param {Query} query */
function isList({ entity, owner, contains }) {
  return entity === undefined && (owner ?? contains) !== undefined
}

/** @param {Query} query */
function titleOf(query) {
  const fleet = shownName(query.fleet)
  if (query.entity !== undefined) return `${shownName(query.entity)} in ${fleet}`
  if (query.owner !== undefined) return `Entities of ${shownName(query.owner)} in ${fleet}`
  return `${isList(query) ? 'Entities' : 'Members'} of ${fleet}${query.order === 'load' ? ', by load' : ''}`
}

/** @param {Content} content */
function draw({ troubles = [], summary, columns, rows, more = [] }) {
  showProblem(undefined)
  setChildren(byId('fleet-troubles'), troubles)
  setText(byId('fleet-summary'), summary)
  fillTable(byId('fleet-table'), columns, rows)
  setChildren(byId('fleet-more'), more)
}

/** @param {string | undefined} problem */
function showProblem(problem) {
  setChildren(byId('fleet-problem'), problem === undefined ? [] : [banner('error', problem)])
  byId('fleet').classList.toggle('stale', problem !== undefined)
}
