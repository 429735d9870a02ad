/** Runs the suites of the first promises once more, behind the proxy of a server profile. */
import { describe } from 'vitest'
import { isLongForm } from '../../support/form.js'
import type { ServerName } from '../../support/frame-profiles.js'

const suites: Readonly<Record<string, () => Promise<unknown>>> = {
  deposed: () => import('../../roles/term/deposed.live.test.js'),
  fleet: () => import('../../fleet/takeover.live.test.js'),
  shards: () => import('../../fleet/shards/exactly-once.live.test.js'),
  handover: () => import('../../roles/term/handover.live.test.js'),
  crash: () => import('../../roles/term/crash.live.test.js'),
  'unknown outcomes': () => import('../terms/unknown-outcomes.live.test.js'),
}

/** Call it once in a file: a suite is loaded only once. The long form runs all suites, the short form those named. */
export function promisesBehind(server: ServerName, short: readonly string[]): void {
  process.env.MANDATE_TEST_SERVER = server
  for (const [name, load] of Object.entries(suites)) {
    if (isLongForm || short.includes(name))
      describe(`${name}, with the requests of ${server}`, async () => void (await load()))
  }
}
