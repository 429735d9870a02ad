/** Starts the page. Shows the part that the address names and the state of the connection. */
import { Announcer } from './announcer.js'
import { commandLine } from './commands.js'
import { FleetPage } from './fleet-page.js'
import { Fleets } from './fleets.js'
import { Model } from './model.js'
import { byId, Overview, setText, showTrouble } from './overview.js'
import { RolePage } from './role-page.js'
import { clock, shownName } from './text.js'

/** Whether the roles were last shown while no news could come. */
let wasCutOff = false
/** The query of the address that is shown. */
let shownSearch = ''
/**
 * By the query of an address, the link by which the reader last left it.
 * @type {Map<string, HTMLElement>}
 */
const followedLinks = new Map()

const model = new Model({
  changed(roles) {
    fleets.update(roles)
    overview.update(roles)
    rolePage.update(roles)
    fleetPage.leasesExpired(roles.filter((role) => model.roles.get(role)?.status.state === 'expired'))
    announcer.update(roles)
  },
  connectionChanged() {
    showConnection()
    fleets.update([])
    fleetPage.setCutOff(model.isCutOff)
    const roles = wasCutOff === model.isCutOff ? [] : [...model.roles.keys()]
    wasCutOff = model.isCutOff
    overview.update(roles)
    rolePage.update(roles)
    announcer.update([])
  },
})
const announcer = new Announcer(model)
const fleets = new Fleets(model)
const overview = new Overview(model)
const rolePage = new RolePage(model)
const fleetPage = new FleetPage()

function showConnection() {
  const { cluster, lostAt } = model
  const connection = byId('connection')
  const [state, words, news, details, subcommand] =
    lostAt !== undefined
      ? [
          'lost',
          'Console unreachable',
          `No connection to the console since ${clock(lostAt)}; trying again.`,
          'Everything below is as it was then. Check that mandate console still runs.',
        ]
      : cluster === undefined || cluster.state === 'starting'
        ? ['connecting', 'Reading the cluster …', '']
        : cluster.state === 'away'
          ? [
              'away',
              'Kafka unreachable',
              `Stale since ${clock(cluster.heardAt)}: the cluster does not answer.`,
              `Cause: ${cluster.problem ?? 'no response'}. Check the brokers:`,
              'doctor',
            ]
          : cluster.state === 'no-topic'
            ? [
                'waiting',
                'Waiting for the topic',
                `Kafka answers, but ${cluster.problem}.`,
                "Check the console's --topic. The first member of a role creates the topic, and so does this:",
                'init',
              ]
            : ['live', 'Live', '']
  if (cluster?.name !== undefined) setText(byId('cluster'), cluster.name)
  showTitle()
  setText(connection, words ?? '')
  connection.dataset.state = state
  showTrouble('outage', news, details, subcommand && commandLine(subcommand))
  document.body.classList.toggle('stale', state === 'lost' || state === 'away')
}

function showTitle() {
  const query = new URLSearchParams(location.search)
  const subject = shownName(query.get('role') ?? query.get('fleet') ?? 'Roles')
  document.title = `${subject} · ${byId('cluster').textContent || 'mandate'}`
}

/** Shows the role or the fleet in the address, or the overview. */
function route() {
  shownSearch = location.search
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
  followedLinks.set(location.search, link)
  history.pushState(undefined, '', link.href)
  route()
  scrollTo(0, 0)
  startOfPage().focus()
})
document.addEventListener('focusin', ({ target }) => {
  if (target instanceof Element && target.matches('code')) getSelection()?.selectAllChildren(target)
})
addEventListener('popstate', () => {
  // A link within the page has only changed the fragment, and the browser moves the focus for that.
  if (location.search === shownSearch && location.hash !== '') return
  route()
  startOfPage().focus({ preventScroll: true })
  // A link that is gone or hidden takes no focus.
  followedLinks.get(location.search)?.focus({ preventScroll: true })
})

function startOfPage() {
  return byId(byId('role').hidden ? (byId('fleet').hidden ? 'content' : 'fleet-title') : 'role-title')
}

showConnection()
route()
model.open()
