/**
 * The page of a fleet: asks the console every 2 s for the members, the page of entities or the entity that the address
 * names.
 */
import { entitiesContent, entityContent, link, membersContent } from './fleet-tables.js'
import { messagesIn } from './members.js'
import { byId, make, setText, showTrouble } from './overview.js'
import { StuckQueues } from './stuck-queues.js'
import { fillTable, setChildren } from './table.js'
import { clock, linkToFleet, shownName } from './text.js'

/** @typedef {import('./fleet-tables.js').Query} Query */
/** @typedef {import('./fleet-tables.js').Content} Content */
/** @typedef {(staleMs?: number) => Content} Render Gets the age of what was read, if that is not up to date. */

const askEveryMs = 2_000
const typingMs = 200
/** The console waits 4 s for another fleet's log before it responds, so a healthy page is read at least every 6 s. */
const staleAfterMs = 8_000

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
  /**
   * The last reading, with its time by `performance.now()` and by `Date.now()`. Once stale, it stays so.
   * @type {{ query: Query, render: Render, readAt: number, wallAt: number, isStale: boolean } | undefined}
   */
  #last
  /**
   * Why the last request failed.
   * @type {string | undefined}
   */
  #problem
  /** Whether the console or Kafka is unreachable. */
  #isCutOff = false

  constructor() {
    // In an outage a request fails only at its deadline, so the page does not wait for that.
    setInterval(() => {
      const last = this.#last
      if (last && (last.isStale || performance.now() - last.readAt > staleAfterMs)) this.#outdate()
    }, 1_000)
  }

  /** @param {boolean} isCutOff */
  setCutOff(isCutOff) {
    if (isCutOff && !this.#isCutOff) this.#outdate()
    this.#isCutOff = isCutOff
  }

  /** @param {Query | undefined} query */
  show(query) {
    this.#asking.abort()
    this.#query = query
    this.#last = undefined
    this.#problem = undefined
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
        this.#take(query, await this.#read(query, signal))
      } catch (error) {
        if (signal.aborted) return
        this.#problem = error instanceof Error ? error.message : String(error)
        // The rows of another filter are no answer to this one.
        if (this.#last?.query !== query) this.#last = undefined
        if (this.#last !== undefined) this.#outdate()
        else draw({ summary: '', columns: [], rows: [] }, 'Cannot be shown:', this.#problem)
      }
    }
  }

  /**
   * @param {Query} query
   * @param {Render} render
   */
  #take(query, render) {
    this.#last = { query, render, readAt: performance.now(), wallAt: Date.now(), isStale: false }
    this.#problem = undefined
    draw(render())
  }

  /** Shows the last reading with its age, and calls nobody alive. */
  #outdate() {
    const last = this.#last
    if (last === undefined) return
    last.isStale = true
    if (document.hidden) return
    const why = this.#problem ?? 'waiting for a response'
    draw(last.render(performance.now() - last.readAt), `Not up to date since ${clock(last.wallAt)}:`, why)
  }

  /**
   * @param {Query} query
   * @param {AbortSignal} signal
   * @returns {Promise<Render>}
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
      const named = isName ? await ask('entity', { fleet, entity }) : undefined
      return (staleMs) => entitiesContent(query, page, named, staleMs !== undefined)
    }
    if (query.entity === undefined) {
      const body = await ask('members')
      return (staleMs) => membersContent(query, body, (stuck) => this.#queues?.of(stuck), staleMs)
    }
    const status = await ask('entity')
    const members = status.partition === undefined ? [] : (await ask('members', { fleet: query.fleet })).members
    const stuck = messagesIn(members).stuckMessages.find(({ entity }) => entity === status.entity)
    const waiting = { stuck, paused: messagesIn(members).pausedEntities.find(({ entity }) => entity === status.entity) }
    const key = `${query.fleet}/${query.entity}/${status.term}`
    /** @type {(owners: import('./fleet-tables.js').Term[]) => Render} */
    const renderWith = (owners) => (staleMs) =>
      entityContent(query, status, owners, waiting, stuck && this.#queues?.of(stuck), staleMs !== undefined)
    if (this.#history?.key !== key) {
      // A history that fails again and again must not end and raise its banner each time.
      if (this.#problem === undefined) this.#take(query, renderWith(status.owner === undefined ? [] : [status]))
      this.#history = { key, owners: (await ask('history')).owners }
    }
    return renderWith(this.#history.owners)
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

/**
 * @param {Content} content
 * @param {string} [problem]
 * @param {string} [cause]
 */
function draw({ troubles = [], summary, columns, rows, more = [] }, problem, cause) {
  showTrouble('fleet-problem', problem, cause)
  byId('fleet').classList.toggle('stale', problem !== undefined)
  setChildren(byId('fleet-troubles'), troubles)
  setText(byId('fleet-summary'), summary)
  fillTable(byId('fleet-table'), columns, rows)
  setChildren(byId('fleet-more'), more)
}
