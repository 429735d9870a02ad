/** Under Jest, Node's own errors, promises and dates come from another realm than the library's classes. */
import { once } from 'node:events'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { isPromise } from '../../src/base/is-promise.js'
import { isError } from '../../src/base/thrown.js'
import { isDate } from '../../src/schema-registry/schemas.js'
import { clock, until, useCluster, watchedClient } from '../support/memory.js'

useCluster()

test.each([
  ['new Error("aborted", { cause })', 0],
  ['new Error("a bug")', 1],
])('a leader that throws %s at a close causes %i warnings', async (code, count) => {
  const { client, warnings } = watchedClient()
  let isLeading = false
  const leading = client.lead('relay', async ({ signal }) => {
    isLeading = true
    await once(signal, 'abort')
    throw runInNewContext(code, { cause: signal.reason })
  })
  await until(() => isLeading)
  await clock.settle(Promise.allSettled([client.close(), leading]))
  expect(warnings).toHaveLength(count)
})

test.each([
  ['new TypeError()', [isError]],
  ['Promise.resolve()', [isPromise]],
  ['new Date(0)', [isDate]],
  ['({ name: "Error", message: "", then() {} })', []],
  ['null', []],
])('%s is known for what it is', (code, matching) => {
  expect([isError, isPromise, isDate].filter((is) => is(runInNewContext(code)))).toEqual(matching)
})
