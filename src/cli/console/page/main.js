/**
 * Starts the page. Shows the part that the address names and the state of the connection, and announces errors to
 * screen readers.
 */
import { wordingOf } from './findings.js'
import { FleetPage } from './fleet-page.js'
import { Fleets } from './fleets.js'
import { Model } from './model.js'
import { byId, Overview, setText } from './overview.js'
import { RolePage } from './role-page.js'
import { clock, shownName } from './text.js'

/** Errors are gathered for this long and announced together. */
const announceAfterMs = 2_000
const maxSaid = 3

const model = new Model({
  changed(roles) {
    fleets.update(roles)
    overview.update(roles)
    rolePage.update(roles)
    fleetPage.leasesExpired(roles.filter((role) => model.roles.get(role)?.status.state === 'expired'))
    announce(roles)
  },
  connectionChanged() {
    showConnection()
    fleets.update([])
    fleetPage.setCutOff(model.isCutOff)
    overview.update([])
    rolePage.update([])
  },
})
const fleets = new Fleets(model)
const overview = new Overview(model)
const rolePage = new RolePage(model)
const fleetPage = new FleetPage()

function showConnection() {
  const { cluster, lostAt } = model
  const connection = byId('connection')
  const outage = byId('outage')
  const [state, words, trouble] =
    lostAt !== undefined
      ? [
          'lost',
          'Console unreachable',
          `No connection to the console since ${clock(lostAt)}; trying again. Everything below is as it was then. Check that mandate console still runs.`,
        ]
      : cluster === undefined || cluster.state === 'starting'
        ? ['connecting', 'Reading the cluster …', '']
        : cluster.state === 'away'
          ? [
              'away',
              'Kafka unreachable',
              `Stale since ${clock(cluster.heardAt)}: the cluster does not answer (${cluster.problem ?? 'no response'}). Check the brokers with mandate doctor.`,
            ]
          : cluster.state === 'no-topic'
            ? [
                'waiting',
                'Waiting for the topic',
                `Kafka answers, but ${cluster.problem}. The first member of a role creates it, as does mandate init. Otherwise check the console's --topic.`,
              ]
            : ['live', 'Live', '']
  if (cluster?.name !== undefined) setText(byId('cluster'), cluster.name)
  showTitle()
  setText(connection, words ?? '')
  connection.dataset.state = state
  setText(outage, trouble ?? '')
  document.body.classList.toggle('stale', state === 'lost' || state === 'away')
}

function showTitle() {
  const query = new URLSearchParams(location.search)
  const subject = shownName(query.get('role') ?? query.get('fleet') ?? 'Roles')
  document.title = `${subject} · ${byId('cluster').textContent || 'mandate'}`
}

/**
 * The errors that were last announced, by role.
 * @type {Map<string, string>}
 */
const said = new Map()
/** @type {Map<string, string>} */
const toSay = new Map()
/** @type {ReturnType<typeof setTimeout> | undefined} */
let saying

/**
 * Announces new errors alone: screen readers would otherwise read every change of the table.
 * @param {readonly string[]} roles
 */
function announce(roles) {
  for (const role of roles) {
    const findings = model.roles.get(role)?.status.findings ?? []
    const error = findings.find(({ severity }) => severity === 'error')
    const words = error === undefined ? '' : wordingOf(error.code).words
    if (words === (said.get(role) ?? '')) continue
    said.set(role, words)
    if (words === '') said.delete(role)
    else if (model.isSettled) toSay.set(role, words)
  }
  if (toSay.size > 0 && saying === undefined) saying = setTimeout(say, announceAfterMs)
}

function say() {
  saying = undefined
  const sentences = [...toSay].map(([role, words]) => `${shownName(role)}: ${words}.`)
  toSay.clear()
  setText(
    byId('announcer'),
    sentences.length > maxSaid ? `${sentences.length} roles have errors.` : sentences.join(' '),
  )
}

/** Shows the role or the fleet in the address, or the overview. */
function route() {
  const query = new URLSearchParams(location.search)
  const role = query.get('role') ?? undefined
  const fleet = role === undefined ? (query.get('fleet') ?? undefined) : undefined
  byId('overview').hidden = (role ?? fleet) !== undefined
  byId('fleet').hidden = fleet === undefined
  byId('role').hidden = role === undefined
  showTitle()
  rolePage.show(role)
  fleetPage.show(fleet === undefined ? undefined : { ...Object.fromEntries(query), fleet })
  overview.tick()
}

document.addEventListener('click', (event) => {
  const link = event.target instanceof Element ? event.target.closest('a') : null
  const isPlain = event.button === 0 && !event.ctrlKey && !event.metaKey && !event.shiftKey && !event.altKey
  if (link === null || !isPlain || link.pathname !== '/' || link.hash !== '') return
  event.preventDefault()
  history.pushState(undefined, '', link.href)
  route()
  scrollTo(0, 0)
  const title = byId('fleet').hidden ? 'role-title' : 'fleet-title'
  byId(location.search === '' ? 'content' : title).focus()
})
addEventListener('popstate', route)

showConnection()
route()
model.open()
