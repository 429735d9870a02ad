/**
 * The promises of the console: its paths, and the JSON behind each, as it answers for one role that is led and one that is not.
 *
 * A new path gets its place in `paths`.
 */
import { startConsole } from '../../src/cli/console/server.js'
import { FakeClient, pastTerm } from '../cli/console/fake-client.js'
import type { PromiseLine } from './promise-line.js'

const paths = ['/healthz', '/api/roles', '/api/roles/orders', '/api/roles?role=orders', '/api/runs?role=orders']

/** The promises of the console. */
export async function promisesOfConsole(): Promise<readonly PromiseLine[]> {
  const client = new FakeClient()
  // The holder stands in its own queue, which is a finding.
  client.setUntold('orders', { holder: 'node-a', roster: ['node-a'] })
  client.setUntold('billing', { state: 'vacant' })
  client.histories.set('orders', [pastTerm({ holder: 'node-z', term: 3n, ending: 'vacated', endedAt: 4_000n })])
  const stop = new AbortController()
  const { url, closed } = await startConsole({ client, host: '127.0.0.1', port: 0, signal: stop.signal })
  try {
    const answers = await Promise.all(
      paths.map(async (path) => {
        const answer = await fetch(new URL(path, url))
        const name = `console ${path}`
        return [{ name, way: 'gives' as const, type: String(answer.status) }, ...fieldsOf(name, [await answer.json()])]
      }),
    )
    return answers.flat()
  } finally {
    stop.abort()
    await closed
  }
}

/** The fields of JSON values that stand in one place; a field that some of them lack may be absent. */
function fieldsOf(place: string, values: readonly unknown[]): readonly PromiseLine[] {
  const lists = values.filter((value) => Array.isArray(value))
  if (lists.length > 0) return fieldsOf(`${place}[]`, lists.flat())
  if (values.length === 0) return []
  const objects = values.filter(
    (value): value is Record<string, unknown> => typeof value === 'object' && value !== null,
  )
  if (objects.length === 0) {
    const types = [...new Set(values.map((value) => (value === undefined ? 'undefined' : typeof value)))]
    return [{ name: place, way: 'gives', type: types.sort().join(' | ') }]
  }
  const names = new Set(objects.flatMap((object) => Object.keys(object)))
  const owner = objects.length < values.length ? `${place}?` : place
  return [...names].flatMap((name) =>
    fieldsOf(
      `${owner}.${name}`,
      objects.map((object) => object[name]),
    ),
  )
}
