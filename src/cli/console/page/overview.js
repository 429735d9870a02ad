/**
 * The table of roles, a banner for each kind of finding, and the filter. A role is named under its worst finding, and
 * under each finding of its job.
 *
 * A row is made once and updated when its role changes. The remaining lease is updated each second for the visible rows
 * alone, so that a thousand roles cost no more than one screen of them. Names are set as text and never as HTML.
 */
import { remedyFor, wordingOf } from './findings.js'
import {
  allFindings,
  hasManyTerms,
  hasUnconfirmedStandbys,
  lastChange,
  leaseLeft,
  leaseLength,
  rankOf,
  shownFindings,
  shownState,
} from './model.js'
import { patchText, setChildren } from './patch.js'
import { ago, clock, duration, linkTo, shownName } from './text.js'

/** @typedef {import('./findings.js').Remedy} Remedy */
/** @typedef {import('./model.js').Model} Model */
/** @typedef {import('./model.js').Known} Known */

/**
 * @typedef {{
 *   readonly element: HTMLTableRowElement,
 *   readonly link: HTMLAnchorElement,
 *   readonly state: HTMLElement,
 *   readonly holder: HTMLElement,
 *   readonly term: HTMLElement,
 *   readonly token: HTMLElement,
 *   readonly meter: HTMLMeterElement,
 *   readonly left: HTMLElement,
 *   readonly queue: HTMLElement,
 *   readonly changed: HTMLElement,
 *   readonly recent: HTMLElement,
 *   words: string,
 * }} Row
 */

const maxNamesInBanner = 5
const maxNamesInQueue = 3

/** @param {string} id */
export function byId(id) {
  const element = document.getElementById(id)
  if (element === null) throw new Error(`the page has no element ${id}`)
  return element
}

/**
 * Sets a text. An equal text is not set again, because that would cost the browser a layout.
 * @param {Element} element
 * @param {string} text
 */
export function setText(element, text) {
  if (element.textContent === text) return
  const [only, second] = element.childNodes
  if (only instanceof Text && second === undefined && text !== '') patchText(only, text)
  else element.textContent = text
}

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {string} [text]
 * @param {string} [className]
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function make(tag, text = '', className = '') {
  const element = document.createElement(tag)
  if (text !== '') element.textContent = text
  if (className !== '') element.className = className
  return element
}

/**
 * A table cell. On narrow screens the style sheet shows `label` in front of it instead of the table's header.
 * @param {string} label
 * @param {string} [className]
 */
export function cell(label, className = '') {
  const element = make('td', '', className)
  element.setAttribute('role', 'cell')
  element.dataset.label = label
  return element
}

export class Overview {
  /** @type {Model} */
  #model
  /** @type {Map<string, Row>} */
  #rows = new Map()
  /**
   * The names of the rows in their order.
   * @type {string[]}
   */
  #order = []
  /** @type {Set<string>} */
  #inSight = new Set()
  /**
   * By its code, each finding with its roles.
   * @type {Map<string, import('./model.js').Finding & { readonly roles: Set<string> }>}
   */
  #findings = new Map()
  #bannersShown = ''
  #filter = ''
  #body = byId('rows')
  #sight = new IntersectionObserver((entries) => this.#seen(entries), { rootMargin: '100px' })

  /** @param {Model} model */
  constructor(model) {
    this.#model = model
    const filter = byId('filter')
    if (!(filter instanceof HTMLInputElement)) throw new Error('the filter is no input')
    filter.addEventListener('input', () => {
      this.#filter = filter.value.trim().toLowerCase()
      for (const row of this.#rows.values()) this.#hide(row)
      this.#count()
    })
    setInterval(() => this.tick(), 1_000)
  }

  /** @param {readonly string[]} roles */
  update(roles) {
    /** @type {string[]} */
    const added = []
    for (const role of roles) {
      const known = this.#model.shown(role)
      const row = this.#rows.get(role)
      if (known === undefined || known.status.fleet !== undefined) this.#remove(role)
      else if (row === undefined) added.push(role)
      else this.#show(row, known)
    }
    if (added.length > 0) this.#add(added)
    this.#banners()
    this.#count()
  }

  /** Updates what changes with time alone. */
  tick() {
    if (document.hidden || byId('overview').hidden) return
    for (const role of this.#inSight) {
      const known = this.#model.shown(role)
      const row = this.#rows.get(role)
      if (known !== undefined && row !== undefined) this.#showTime(row, known)
    }
  }

  /** @param {string[]} roles */
  #add(roles) {
    this.#order = [...this.#order, ...roles].sort((a, b) => (a < b ? -1 : 1))
    for (const role of roles) {
      const known = this.#model.shown(role)
      if (known === undefined) continue
      const row = makeRow(role)
      this.#rows.set(role, row)
      this.#show(row, known)
      this.#sight.observe(row.element)
    }
    // Put each row in front of its successor, from the last row to the first. Rows that are already in place are not
    // moved.
    /** @type {Element | null} */
    let next = null
    for (const role of this.#order.toReversed()) {
      const element = this.#rows.get(role)?.element
      if (element === undefined) continue
      if (element.nextElementSibling !== next || element.parentNode === null) this.#body.insertBefore(element, next)
      next = element
    }
  }

  /** @param {string} role */
  #remove(role) {
    const row = this.#rows.get(role)
    if (row === undefined) return
    this.#sight.unobserve(row.element)
    row.element.remove()
    this.#rows.delete(role)
    this.#inSight.delete(role)
    this.#order = this.#order.filter((one) => one !== role)
    for (const { roles } of this.#findings.values()) roles.delete(role)
  }

  /**
   * @param {Row} row
   * @param {Known} known
   */
  #show(row, known) {
    const { role, holder, term, token, termExact, roster, recentTerms } = known.status
    const findings = shownFindings(known.status)
    const state = shownState(known.status)
    const members = roster.map(({ memberId }) => memberId)
    setText(row.state, state)
    row.state.dataset.state = state
    setText(row.holder, holder === undefined ? '–' : shownName(holder))
    setText(row.term, term === undefined ? '–' : termExact ? term : `≤ ${term}`)
    row.element.classList.toggle('restless', hasManyTerms(known.status))
    setText(row.recent, String(recentTerms ?? '–'))
    setText(row.token, token ?? '–')
    const doubt = hasUnconfirmedStandbys(known.status) ? 'unconfirmed:\n' : ''
    setText(row.queue, doubt + queueText(members))
    row.queue.title = roster.length > maxNamesInQueue ? `${roster.length} members are in the queue` : ''
    this.#showTime(row, known)
    const titles = [...findings, ...allFindings(known.status)].map(({ code }) => wordingOf(code).title)
    row.words = [role, holder ?? '', state, doubt, ...members, ...titles].join('\n').toLowerCase()
    this.#hide(row)
    const worst = findings.find(({ code }) => !wordingOf(code).isOfJob)
    const named = findings.filter((one) => one === worst || wordingOf(one.code).isOfJob)
    for (const [code, { roles }] of this.#findings) if (!named.some((one) => one.code === code)) roles.delete(role)
    for (const finding of named) {
      const roles = this.#findings.get(finding.code)?.roles ?? new Set()
      this.#findings.set(finding.code, { ...finding, roles: roles.add(role) })
    }
  }

  /**
   * @param {Row} row
   * @param {Known} known
   */
  #showTime(row, known) {
    showLease(row.meter, row.left, known)
    const changedAt = lastChange(known.status)
    setText(row.changed, changedAt === undefined ? '–' : ago(Date.now() - changedAt))
    row.changed.title = changedAt === undefined ? 'The console has seen no change' : clock(changedAt)
  }

  /** @param {Row} row */
  #hide(row) {
    const isHidden = this.#filter !== '' && !row.words.includes(this.#filter)
    if (row.element.hidden !== isHidden) row.element.hidden = isHidden
  }

  #count() {
    const all = this.#rows.size
    const shown = this.#filter === '' ? all : [...this.#rows.values()].filter(({ element }) => !element.hidden).length
    setText(byId('count'), shown === all ? `${all} ${all === 1 ? 'role' : 'roles'}` : `${shown} of ${all} roles`)
    const empty = byId('empty')
    empty.hidden = shown > 0
    if (all > 0) setText(empty, 'No role matches the filter.')
    else if (this.#model.roles.size > 0) setText(empty, 'There is no role outside of fleets.')
    else if (this.#model.cluster?.state === 'no-topic') setText(empty, 'There is no role yet.')
    else setText(empty, this.#model.isSettled ? 'The coordination topic holds no role yet.' : 'Reading …')
  }

  #banners() {
    const found = [...this.#findings.values()].filter(({ roles }) => roles.size > 0)
    found.sort((a, b) => rankOf(a) - rankOf(b))
    const shown = JSON.stringify(
      found.map(({ code, roles }) => [code, roles.size, [...roles].slice(0, 99), remedyFor(code, [...roles])]),
    )
    if (shown === this.#bannersShown) return
    this.#bannersShown = shown
    const banners = found.map(({ code, severity, roles }) => {
      const names = [...roles].sort()
      return banner({ title: wordingOf(code).title, severity, ...remedyFor(code, names) }, names, linkTo)
    })
    setChildren(byId('findings'), banners)
  }

  /** @param {readonly IntersectionObserverEntry[]} entries */
  #seen(entries) {
    for (const { target, isIntersecting } of entries) {
      const role = target instanceof HTMLElement ? target.dataset.role : undefined
      if (role === undefined) continue
      if (isIntersecting) this.#inSight.add(role)
      else this.#inSight.delete(role)
    }
    this.tick()
  }
}

/**
 * @param {{ readonly title: string, readonly severity: string } & Remedy} finding
 * @param {readonly string[]} names
 * @param {(name: string) => string} linkOf
 */
export function banner({ title, severity, ...remedy }, names, linkOf) {
  const element = make('p', '', 'banner')
  element.dataset.severity = severity
  element.dataset.key = title
  element.append(make('strong', `${title}: `))
  names.slice(0, maxNamesInBanner).forEach((name, index) => {
    if (index > 0) element.append(', ')
    const link = make('a', shownName(name))
    link.href = linkOf(name)
    element.append(link)
  })
  const more = names.length - maxNamesInBanner
  if (more > 0) element.append(` and ${more} more`)
  element.append('. ', ...remedyParts(remedy))
  return element
}

/**
 * The end of a banner.
 * @param {Remedy} remedy
 */
export function remedyParts({ advice, command }) {
  return [make('span', advice, 'advice'), ...(command === undefined ? [] : [commandBox(command)])]
}

/**
 * A command that Tab reaches. `main.js` selects it then, so that it can be copied. An install in a project puts no
 * `mandate` on the PATH, and `--no-install` keeps npx from fetching another package of that name.
 * @param {string} command
 */
function commandBox(command) {
  return Object.assign(make('code', `npx --no-install ${command}`), { tabIndex: 0 })
}

/**
 * Fills a banner that says why the page is not up to date. Only `news` is in a live region, because each failed request
 * may have another cause. Without news, the banner is hidden.
 * @param {string} id
 * @param {string} [news]
 * @param {string} [details]
 * @param {string} [command]
 */
export function showTrouble(id, news = '', details = '', command = undefined) {
  const live = make('span', news)
  live.setAttribute('role', 'status')
  live.dataset.key = 'news'
  setChildren(byId(id), [
    live,
    ...(details ? [make('span', ` ${details}`)] : []),
    ...(command ? [commandBox(command)] : []),
  ])
}

/**
 * A command under its purpose, or nothing without a command.
 * @param {string} advice
 * @param {string | undefined} command
 */
export function offer(advice, command) {
  return command === undefined ? [] : remedyParts({ advice, command })
}

/**
 * The lease as a bar and in words.
 * @param {HTMLMeterElement} meter
 * @param {HTMLElement} text
 * @param {Known} known
 */
export function showLease(meter, text, known) {
  const left = leaseLeft(known)
  const hasBar = left !== undefined && known.status.state !== 'vacant'
  if (meter.hidden === hasBar) meter.hidden = !hasBar
  if (hasBar) {
    const length = leaseLength(known.status)
    if (meter.max !== length) {
      meter.max = length
      meter.low = length / 3
      meter.high = length / 2
      meter.optimum = length
    }
    meter.value = left
  }
  setText(text, left !== undefined ? duration(left) : known.status.lease === undefined ? '–' : 'age not known')
}

/** @param {readonly string[]} members */
function queueText(members) {
  if (members.length === 0) return 'none'
  const names = members.slice(0, maxNamesInQueue).map(shownName).join(',\n')
  return members.length > maxNamesInQueue ? `${names}\nand ${members.length - maxNamesInQueue} more` : names
}

/**
 * @param {string} role
 * @returns {Row}
 */
function makeRow(role) {
  const element = make('tr')
  element.setAttribute('role', 'row')
  element.dataset.role = role
  const name = make('th', '', 'role')
  name.setAttribute('role', 'rowheader')
  name.scope = 'row'
  const link = make('a', shownName(role))
  link.href = linkTo(role)
  name.append(link)
  const stateCell = cell('State')
  const state = make('span', '', 'state')
  stateCell.append(state)
  const lease = cell('Lease left', 'lease')
  const meter = make('meter')
  meter.setAttribute('aria-hidden', 'true')
  const left = make('span')
  lease.append(meter, left)
  const [holder, term, token] = [cell('Holder', 'holder'), cell('Term', 'number'), cell('Token', 'number')]
  const [queue, changed, recent] = [cell('Standbys', 'queue'), cell('Last change'), cell('Terms, 5 min', 'recent')]
  element.append(name, stateCell, holder, term, token, lease, queue, changed, recent)
  return { element, link, state, holder, term, token, meter, left, queue, changed, recent, words: '' }
}
