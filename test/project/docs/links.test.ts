/** Every link and npm script of the documentation exists, in the repository and in the package; every page can be reached. */
import { existsSync } from 'node:fs'
import { join, normalize } from 'node:path/posix'
import { describe, expect, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'
import { filesBelow, generatedPages, pages, textOf } from './pages.js'

const manifest: { files: readonly string[]; scripts: Record<string, string> } = JSON.parse(textOf('package.json'))
/** npm puts the last three into every package. */
const shipped: readonly string[] = [...manifest.files, 'README.md', 'LICENSE', 'package.json']
const contents = 'docs/README.md'
const apiIndex = 'docs/api/README.md'

interface Link {
  /** From the root of the project. */
  readonly path: string
  readonly anchor: string | undefined
}

function linksOf(page: string): readonly Link[] {
  const targets = [...withoutCode(textOf(page)).matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = '']) => target)
  return targets
    .filter((target) => !target.startsWith('https:'))
    .map((target) => {
      const [path = '', anchor] = target.split('#')
      return { path: path === '' ? page : normalize(join(page, '..', path)), anchor }
    })
}

function anchorsOf(page: string): readonly string[] {
  return [...withoutCode(textOf(page)).matchAll(/^#+ (.*)$/gm)].map(([, title = '']) =>
    title
      .toLowerCase()
      .replace(/[^\w\- ]/g, '')
      .replaceAll(' ', '-'),
  )
}

function withoutCode(text: string): string {
  return text.replace(/^```[\s\S]*?^```$/gm, '')
}

describe.each([...pages, ...generatedPages])('%s', (page) => {
  test('links to files and headings that exist', () => {
    for (const { path, anchor } of linksOf(page)) {
      expect([path, existsSync(projectPath(path))]).toEqual([path, true])
      if (anchor !== undefined) expect(anchorsOf(path), path).toContain(anchor)
    }
  })

  test('links only to what the package ships', () => {
    for (const { path } of linksOf(page))
      expect([path, shipped.some((entry) => path === entry || path.startsWith(`${entry}/`))]).toEqual([path, true])
  })
})

test('the README links to the contents', () => {
  expect(linksOf('README.md').map(({ path }) => path)).toContain(contents)
})

test('the contents link to every page', () => {
  const linked = [contents, ...linksOf(contents).map(({ path }) => path)]
  const others = [...pages, apiIndex].filter((page) => page.startsWith('docs/') || page === 'CHANGELOG.md')
  expect(others.filter((page) => !linked.includes(page))).toEqual([])
})

test('the index of the API reference links to its other pages', () => {
  const linked = linksOf(apiIndex).map(({ path }) => path)
  expect(generatedPages.filter((page) => !linked.includes(page))).toEqual([apiIndex])
})

test.each(generatedPages)('no two headings of %s share an anchor', (page) => {
  const anchors = anchorsOf(page)
  expect(anchors).toEqual([...new Set(anchors)])
})

/** Links that released versions print or contain. Add links at each release. */
const releasedLinks: readonly string[] = [
  'docs/guides/checkpoints.md',
  'docs/guides/dispatching.md#run-it',
  'docs/guides/durable.md',
  'docs/guides/durable.md#change-the-way-of-owning',
  'docs/guides/effects.md',
  'docs/guides/entities.md',
  'docs/guides/fail-over.md#work-that-blocks-the-event-loop',
  'docs/guides/feeds.md#when-the-entities-fall-behind',
  'docs/guides/messages.md#protect-a-database',
  'docs/guides/messages.md#run-the-examples',
  'docs/guides/outbox.md#run-the-relay',
  'docs/guides/production.md#hand-over-at-a-crash',
  'docs/guides/relay.md',
  'docs/guides/relay.md#await-each-checkpoint',
  'docs/guides/schema-registry.md',
  'docs/guides/service.md#bundle-your-service',
  'docs/guides/shards.md',
  'docs/guides/shutdown.md#end-a-response-whose-caller-has-gone',
  'docs/guides/shutdown.md#work-during-a-shutdown',
  'docs/guides/singleton.md',
  'docs/guides/testing.md',
  'docs/internals/acquire-path.md',
  'docs/internals/write-path.md',
  'docs/operations/backup.md',
  'docs/operations/backup.md#copy-a-fleet',
  'docs/operations/backup.md#feed-a-new-topic-after-a-restore',
  'docs/operations/backup.md#finish-an-interrupted-import',
  'docs/operations/backup.md#keep-the-terms-rising',
  'docs/operations/backup.md#rehearse-a-restore',
  'docs/operations/backup.md#restore-a-fleet',
  'docs/operations/backup.md#tell-a-feed-where-to-begin',
  'docs/operations/backup.md#when-the-bytes-have-left',
  'docs/operations/cluster.md#cleared-transactional-bits',
  'docs/operations/cluster.md#growth',
  'docs/operations/cluster.md#missing-requests',
  'docs/operations/cluster.md#retention',
  'docs/operations/doctor.md',
  'docs/operations/kubernetes.md',
  'docs/operations/metrics.md#dashboard-and-alerts',
  'docs/operations/runbooks.md#a-deleted-topic',
  'docs/operations/runbooks.md#a-healed-lease',
  'docs/operations/runbooks.md#a-message-keeps-failing',
  'docs/operations/runbooks.md#a-state-topic-is-refused',
  'docs/operations/runbooks.md#dormant-entities',
  'docs/operations/runbooks.md#hanging-transactions',
  'docs/operations/runbooks.md#misplaced-messages',
  'docs/operations/runbooks.md#repair-one-entity',
  'docs/operations/runbooks.md#repair-the-layout',
  'docs/operations/runbooks.md#wedged',
  'docs/operations/security.md#when-the-first-connection-fails',
  'docs/operations/stale-replicas.md',
  'docs/operations/stale-replicas.md#a-refused-replica',
  'docs/operations/stale-replicas.md#bring-a-broker-back',
  'docs/operations/stale-replicas.md#what-can-come-back',
  'docs/operations/topics.md',
  'docs/reference/command-line.md',
  'docs/reference/entities.md#a-held-message',
  'docs/reference/entities.md#ask-anew-in-each-attempt',
  'docs/reference/entities.md#in-a-message',
  'docs/reference/guarantees.md#brokers-that-do-not-verify-writes',
  'docs/reference/json-output.md',
  'docs/reference/messages.md#a-message-that-ends-its-process',
  'docs/reference/messages.md#messages-that-come-back',
  'docs/reference/ports.md',
  'docs/reference/ports.md#compare-an-implementation',
  'docs/reference/ports.md#runs-of-markers',
]

test.each(releasedLinks)('%s, which a release names, exists', (link) => {
  const [path = '', anchor] = link.split('#')
  expect(pages).toContain(path)
  if (anchor !== undefined) expect(anchorsOf(path)).toContain(anchor)
})

test('messages, comments and alerts name only pages and headings that exist', () => {
  const named = ['src', 'examples', 'golden-vectors'].flatMap(filesBelow).flatMap((file) =>
    [...textOf(file).matchAll(/\b(docs\/[\w./-]+\.md)(?:#([\w-]+))?/g)].map(([, path = '', anchor]) => ({
      file,
      path,
      anchor,
    })),
  )
  expect(named.map(({ anchor }) => anchor)).toContain('wedged')
  const broken = named.filter(
    ({ path, anchor }) => !pages.includes(path) || (anchor !== undefined && !anchorsOf(path).includes(anchor)),
  )
  expect(broken).toEqual([])
})

test('every npm script that is named exists', () => {
  const named = pages.flatMap((page) =>
    [...textOf(page).matchAll(/npm run (?:--silent )?([\w:-]+)|npm (test)\b/g)].map(
      ([, script, short]) => script ?? short ?? '',
    ),
  )
  expect(named).toContain('demo')
  for (const name of new Set(named)) expect(Object.keys(manifest.scripts)).toContain(name)
})
