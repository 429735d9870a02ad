/** Turns the JSON of a fleet into the content of its page. It asks for nothing and changes no element that is shown. */
import { commandLine } from './commands.js'
import { deadMemberRemedy } from './findings.js'
import {
  areAllDead,
  isAlive,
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
import { banner as listBanner, make, offer } from './overview.js'
import { clock, linkToFleet, shownName, stateMeanings } from './text.js'

/**
 * @typedef {import('./model.js').Member} Member
 * @typedef {{ fleet: string } & Record<string, string>} Query
 * @typedef {{
 *   readonly owner?: string,
 *   readonly term?: string,
 *   readonly since?: number,
 *   readonly reason?: string,
 * }} Term
 * @typedef {Term & { readonly entity: string, readonly partition?: number, readonly state: string }} Entity
 * @typedef {{
 *   readonly troubles?: Node[],
 *   readonly summary: string,
 *   readonly columns: string[],
 *   readonly rows: (Node | string | undefined)[][],
 *   readonly more?: Node[],
 * }} Content
 * @typedef {{
 *   readonly id: string,
 *   readonly method?: string,
 *   readonly dueAt: number,
 *   readonly sender?: string,
 *   readonly error?: string,
 *   readonly reason?: string,
 *   readonly held?: string,
 * }} PendingMessage
 * @typedef {{ total: number, messages: readonly PendingMessage[], readAt: number } | { problem: string }} Queue
 * @typedef {(stuck: import('./model.js').StuckMessage) => Queue | undefined} QueueOf
 */

/** @type {Readonly<Record<string, string>>} */
const reasons = {
  placement: 'placed when it had no owner',
  load: 'moved to spread the load',
  drain: 'its last owner drained or left',
  operator: 'moved by an operator',
  share: 'assigned to even out the shares',
  blocked: 'blocked by the work of a lost term in its last owner',
}
const termColumns = ['Owner', 'Term', 'Since', 'Why']
const maxTroubles = 5
/** The `error` by which a member reports a held message. */
const heldError = 'it is held'
/** The `error` of a message that seems to poll the stored answer of an inner call. */
const pollError = 'it postpones on a stored answer'
const maxStuckMessages = 10
const maxMessagesBehind = 10

/**
 * @param {Query} query
 * @param {{ members: readonly Member[], isUnserved?: true }} body
 * @param {QueueOf} queueOf
 * @param {number} [staleMs] The age of `body`, if it is not up to date.
 * @returns {Content}
 */
export function membersContent({ fleet, order }, { members: read, isUnserved }, queueOf, staleMs) {
  const members = read.map((member) => ({ ...member, isStale: staleMs !== undefined }))
  /** @param {string} state */
  const idsOf = (state) => members.filter((member) => stateOf(member) === state).map(({ memberId }) => memberId)
  const unserved = unservedIn(members)
  const troubles = [
    ...(isUnserved && members.length === 0 ? [banner('error', `${unservedText} Start a member.`)] : []),
    ...(unserved === undefined ? [] : [banner('error', `Nobody serves ${shownName(unserved)}. Start a member.`)]),
    ...members.flatMap((member) => troublesOf(fleet, member)),
    ...members.flatMap((member) => barringOf(fleet, member)),
  ]
  const unshown = troubles.splice(maxTroubles).length
  if (unshown > 0)
    troubles.push(banner('warning', `${unshown} more members are blocked, overloaded or being decommissioned.`))
  return {
    troubles: [
      ...(areAllDead(members.map(stateOf))
        ? [banner('error', 'The fleet has no live member, so nobody serves it. Start a member.')]
        : deadBanners(fleet, idsOf('expired'))),
      ...namingBanners('warning', 'Members whose lease renewal is late', fleet, idsOf('late'), lateAdvice),
      ...troubles,
      ...stuckBanners(fleet, members, queueOf),
      ...stoppedBanners(fleet, members),
      ...pausedList(fleet, members),
    ],
    summary: members.length === 0 ? 'The fleet has no member.' : sumsOf(members),
    columns: ['Member', 'State', 'Last heard', 'Load', 'Bytes/s', 'Owns', 'Weight', 'Address', 'Version', 'Location'],
    rows: [...members]
      .sort((a, b) => (order === 'load' ? b.load - a.load : 0) || rankOf(a) - rankOf(b))
      .map((member) => [
        link(member.memberId, { fleet, owner: member.memberId }),
        badge(stateOf(member)),
        lastHeard(member, staleMs),
        isAlive(member) ? gauge(member.load) : undefined,
        isAlive(member) ? member.bytesPerSecond.toLocaleString() : undefined,
        member.owned.toLocaleString(),
        String(member.weight),
        ...[member.address, versionOf(member), member.location].map((text) => text && shownName(text)),
      ]),
  }
}

/**
 * @param {Query} query
 * @param {{ total: number, entities: readonly Entity[], next?: string, partitions?: number }} page
 * @param {Entity} [named] In a fleet that is owned by partition, the entity whose name is the filter's text.
 * @param {boolean} [isStale]
 * @returns {Content}
 */
export function entitiesContent(query, { total, entities, next, partitions }, named, isStale = false) {
  const { fleet, owner } = query
  const isForeign = owner !== undefined && named?.owner !== owner
  const whose = isForeign ? `, which ${shownName(owner)} does not own` : ''
  const shown = `${entities.length} of ${total.toLocaleString()}`
  const count = named !== undefined && total === 0 ? '' : `Partitions and other work: ${shown}. `
  const hint =
    named === undefined
      ? `Each entity belongs to one of ${partitions} partitions. Type its whole name to find it.`
      : `If an entity named ${shownName(named.entity)} exists, it belongs to the partition ${named.partition}${whose}.`
  // The server sorts by name, which puts the partition 10 before 2.
  const listed = [...entities].sort((a, b) => (a.partition ?? Number.MAX_VALUE) - (b.partition ?? Number.MAX_VALUE))
  if (named !== undefined && !isForeign) listed.unshift(named)
  const dead = listed.flatMap((entity) => (entity.state === 'expired' && !isStale ? (entity.owner ?? []) : []))
  return {
    troubles: [
      ...deadBanners(fleet, [...new Set(dead)]),
      ...(named === undefined ? [] : [existencePart(fleet, named.entity)]),
    ],
    summary: partitions === undefined ? `Entities and shards: ${shown}.` : `${count}${hint}`,
    columns: ['Entity', ...(partitions === undefined ? [] : ['Partition']), 'State', ...termColumns],
    rows: listed.map(({ entity, partition, state, ...term }) => [
      link(entity, { fleet, entity }),
      ...(partitions === undefined ? [] : [partition?.toString()]),
      entity === named?.entity ? 'not looked up' : badge(isStale ? 'unknown' : state),
      ...termCells(fleet, term),
    ]),
    more: next === undefined ? [] : [link('Next page', { ...query, after: next })],
  }
}

/**
 * @param {Query} query
 * @param {Entity} status
 * @param {readonly Term[]} owners
 * @param {{
 *   stuck: import('./model.js').StuckMessage | undefined,
 *   paused: import('./model.js').PausedEntity | undefined,
 * }} waiting
 * @param {Queue | undefined} queue Undefined until it has been read.
 * @param {boolean} isStale
 * @returns {Content}
 */
export function entityContent(
  { fleet },
  { entity, partition, owner, state, reason = '' },
  owners,
  { stuck, paused },
  queue,
  isStale,
) {
  const isInPartition = partition !== undefined && !entity.startsWith('/')
  const it = isInPartition ? `its partition ${partition}` : 'it'
  const hasMessages = (stuck ?? paused) !== undefined
  const [owns, when] = isStale ? ['owned', ' at the last reading'] : ['owns', '']
  const isUnowned = state === 'vacant' || state === 'expired'
  const dead = state === 'expired' && owner !== undefined ? [owner] : []
  const isInDoubt = !isStale && state !== 'held' && !isUnowned
  return {
    troubles: [
      ...(isStale ? [] : deadBanners(fleet, dead)),
      ...(isInDoubt ? [banner('warning', `Its owner is ${state}: ${stateMeanings[state]}.`)] : []),
      ...(stuck === undefined ? [] : [stuckBanner(fleet, stuck, queue), queuePart(stuck, queue)]),
      ...(hasMessages ? [commandsPart(fleet, entity, paused)] : []),
      ...(isInPartition && !hasMessages ? [existencePart(fleet, entity)] : []),
    ],
    summary: isUnowned
      ? [`Nobody ${owns} ${it}${when || ' now'}.`, ...dead.map((id) => `Its last owner was ${shownName(id)}.`)].join(
          ' ',
        )
      : `${shownName(owner ?? 'An unknown member')} ${owns} ${it}${when}: ${reasons[reason] ?? 'no reason is known'}.`,
    columns: termColumns,
    rows: owners.map((term) => termCells(fleet, term)).reverse(),
    more: [make('span', 'The newest owner comes first. Compaction of the log removes earlier ones.')],
  }
}

/**
 * @param {string} text
 * @param {Query} query
 */
export function link(text, query) {
  return Object.assign(make('a', shownName(text)), { href: linkToFleet(query) })
}

/**
 * @param {'error' | 'warning'} severity
 * @param {(Node | string)[]} parts
 */
export function banner(severity, ...parts) {
  const element = make('p', '', 'banner')
  element.dataset.severity = severity
  element.append(...parts)
  return element
}

/**
 * @param {string} fleet
 * @param {readonly string[]} ids
 */
function deadBanners(fleet, ids) {
  return namingBanners('error', 'Dead members', fleet, ids, deadMemberRemedy.advice)
}

/**
 * One banner for all these members, or none without any.
 * @param {'error' | 'warning'} severity
 * @param {string} title
 * @param {string} fleet
 * @param {readonly string[]} ids
 * @param {string} advice
 */
function namingBanners(severity, title, fleet, ids, advice) {
  return ids.length === 0
    ? []
    : [listBanner({ title, severity, advice }, ids, (owner) => linkToFleet({ fleet, owner }))]
}

/**
 * @param {string} fleet
 * @param {readonly Member[]} members
 * @param {QueueOf} queueOf
 */
function stuckBanners(fleet, members, queueOf) {
  const { stuck, stuckMessages } = messagesIn(members)
  const banners = stuckMessages.slice(0, maxStuckMessages).map((message) => {
    const element = stuckBanner(fleet, message, queueOf(message))
    element.append(link('Messages behind it', { fleet, entity: message.entity }))
    return element
  })
  const more = `More stuck entities: ${(stuck - banners.length).toLocaleString()}.`
  const listing = fleetCommand('To list the most overdue:', 'messages', [fleet])
  return stuck > banners.length ? [...banners, banner('error', more, ...listing)] : banners
}

/**
 * A subcommand of `mandate fleet` under its purpose, or nothing if it cannot be written.
 * @param {string} advice
 * @param {string} subcommand
 * @param {readonly string[]} operands
 * @param {string[]} flags
 */
function fleetCommand(advice, subcommand, operands, ...flags) {
  return offer(advice, commandLine(`fleet ${subcommand}`, operands, ...flags))
}

/**
 * @param {string} fleet
 * @param {readonly Member[]} members
 */
function stoppedBanners(fleet, members) {
  const { stopped } = messagesIn(members)
  const text = `Stopped messages: ${stopped.toLocaleString()}. They were already processed or discarded, and came back from a stale Kafka replica.`
  return stopped > 0 ? [banner('error', text, ...fleetCommand('To list them:', 'messages', [fleet]))] : []
}

/**
 * Without the queue, it has only the name and the code of the error.
 * @param {string} fleet
 * @param {import('./model.js').StuckMessage} message
 * @param {Queue | undefined} queue
 */
function stuckBanner(fleet, message, queue) {
  const { entity, id, method, attempts } = message
  const stored = queue && 'messages' in queue ? queue.messages.find((one) => one.id === id) : undefined
  const subject = [`The message ${messageName(id, method)} to `, link(entity, { fleet, entity })]
  if (message.error === heldError) {
    /** @type {(advice: string, choice: string) => Node[]} */
    const release = (advice, choice) => fleetCommand(advice, 'retry', [fleet, entity], '--inner-calls', choice)
    return banner(
      'error',
      ...subject,
      stored?.held === undefined ? ' is held.' : ` is held, because ${shownName(stored.held)}`,
      ...release('Check the entities that it calls. If its changes there stand:', 'keep'),
      ...release('If they were undone:', 'repeat'),
      make('span', 'That command does not repeat a call with your own id within idMs.', 'advice'),
    )
  }
  if (message.error === pollError) {
    const advice =
      "To ask anew, move the called method to reads, or give the call onRetry: 'repeat'. If the message waits for something else, give the call onRetry: 'keep'."
    const text = ' keeps postponing itself on the stored answer of an inner call.'
    return banner('error', ...subject, text, make('span', advice, 'advice'))
  }
  const { error = '', reason } = stored?.error === undefined ? message : stored
  return banner(
    'error',
    ...subject,
    ` has failed ${attempts === 1 ? 'once' : `${attempts} times`}: ${shownName(reason && reason !== error ? `${error} (${reason})` : error)}`,
    ...fleetCommand('Correct the cause. To see the message, its error and its next attempt:', 'messages', [
      fleet,
      entity,
    ]),
    ...fleetCommand('To delete the message, which ends a repeating timer for good:', 'discard', [fleet, entity, id]),
  )
}

/**
 * @param {import('./model.js').StuckMessage} stuck
 * @param {Queue} [queue]
 */
function queuePart({ id }, queue) {
  const element = make('div', '', 'banner')
  element.append(...(queue === undefined ? ['Reading the messages behind it …'] : messagesBehind(id, queue)))
  return element
}

/**
 * @param {string} fleet
 * @param {readonly Member[]} members
 */
function pausedList(fleet, members) {
  const named = messagesIn(members).pausedEntities.slice(0, maxStuckMessages)
  const parts = named.flatMap(({ entity, due }, at) => [
    at === 0 ? '' : ', ',
    link(entity, { fleet, entity }),
    ` (${due.toLocaleString()} due)`,
  ])
  return parts.length === 0 ? [] : [banner('warning', 'In backoff after a failure, or postponed: ', ...parts)]
}

/**
 * @param {string} fleet
 * @param {string} entity
 * @param {import('./model.js').PausedEntity} [paused]
 */
function commandsPart(fleet, entity, paused) {
  const why = 'Its first message has failed and waits for a retry, or its method has postponed it.'
  const element = make('div', paused ? `${why} Due messages: ${paused.due.toLocaleString()}.` : '', 'banner')
  for (const [advice, command] of Object.entries({
    ...(paused && { 'To see which, with the last error and the time of the next attempt:': 'messages' }),
    'To run its first message now:': 'retry',
    'To delete all its due messages for good, and keep its timers:': 'discard --all --keep-timers',
    'To read its state and digest:': 'state',
    'To replace that state:': 'state --set FILE --digest DIGEST',
  }))
    element.append(...fleetCommand(advice, command, [fleet, entity]))
  return element
}

/**
 * Every name belongs to a partition, and only a read of that whole partition tells whether the entity exists.
 * @param {string} fleet
 * @param {string} entity
 */
function existencePart(fleet, entity) {
  const element = make('div', 'Every name belongs to a partition, even a mistyped one.', 'banner')
  element.append(...fleetCommand('To see whether this entity has a state:', 'state', [fleet, entity]))
  return element
}

/**
 * @param {string} id
 * @param {string | undefined} method
 */
function messageName(id, method) {
  return method === undefined ? shownName(id) : `${shownName(id)} (${shownName(method)})`
}

/**
 * @param {string} stuckId
 * @param {Queue} queue
 */
function messagesBehind(stuckId, queue) {
  if ('problem' in queue) return [`The messages behind it cannot be read: ${shownName(queue.problem)}`]
  const others = queue.messages.filter(({ id }) => id !== stuckId)
  const count = queue.total - (queue.messages.length - others.length)
  const list = make('ol')
  for (const { id, method, dueAt, sender } of others.slice(0, maxMessagesBehind)) {
    const from = sender === undefined ? '' : ` from ${shownName(sender)}`
    list.append(make('li', `${messageName(id, method)}${from}, due at ${clock(dueAt)}`))
  }
  const cut = count > maxMessagesBehind ? ` The first ${maxMessagesBehind} are:` : ''
  return [`Messages and timers behind it: ${count.toLocaleString()}, as of ${clock(queue.readAt)}.${cut}`, list]
}

/**
 * @param {string} fleet
 * @param {Member} member
 */
function troublesOf(fleet, member) {
  const { memberId: owner, blocked = '', hottest } = member
  const name = link(owner, { fleet, owner })
  const state = stateOf(member)
  if (state === 'blocked') return [banner('warning', 'The drain of ', name, ` is blocked: ${shownName(blocked)}.`)]
  if (state !== 'stranded') return []
  const hint = hottest === undefined ? [] : [' Its busiest entity is ', link(hottest, { fleet, entity: hottest }), '.']
  const text = ' is stranded: it is overloaded, and no other member can take its load. Add members.'
  return [banner('error', name, text, ...hint)]
}

/**
 * @param {string} fleet
 * @param {Member} member
 */
function barringOf(fleet, { memberId: owner, state, isBarred }) {
  return isBarred && state !== 'gone'
    ? [banner('warning', link(owner, { fleet, owner }), ' is being decommissioned.')]
    : []
}

/**
 * @param {string} fleet
 * @param {Term} term
 */
function termCells(fleet, { owner, term, since, reason = '' }) {
  return [owner && link(owner, { fleet, owner }), term, since === undefined ? undefined : clock(since), reasons[reason]]
}

/** @param {string} state */
function badge(state) {
  const element = make('span', state, 'state')
  element.dataset.state = state
  return element
}

/** @param {number} load */
function gauge(load) {
  const element = make('span', `${Math.round(load * 100)}\u00a0%`)
  element.prepend(Object.assign(make('meter'), { value: load, low: 0.7, high: 0.85, optimum: 0, ariaHidden: 'true' }))
  return element
}
