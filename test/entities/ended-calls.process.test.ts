/** An ended call holds no memory at either end, also while a call of the same request waits. The calls use real sockets. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { deferred } from '../../src/base/deferred.js'
import { defineEntity } from '../../src/entities/index.js'
import { driven } from '../fleet/routing/http-members.js'
import { tell } from '../support/form.js'
import { clock, pause, useCluster } from '../support/memory.js'
import { httpCaller, httpMember, httpProcess } from './http-accounts.js'

useCluster()
setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

const [turns, readsInTurn, largeBytes] = [127, 40, 20_000]

async function heldBytes(): Promise<number> {
  // Buffers are freed after a collection, and a WeakRef keeps its target until the end of the tick.
  for (let round = 0; round < 2; round++) {
    await new Promise(setImmediate)
    collectGarbage()
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

test.each([
  ['results', 0, largeBytes],
  ['inputs', largeBytes, 0],
])('waiting calls do not keep the %s of the ended calls beside them', async (kind, inputBytes, resultBytes) => {
  const gate = deferred<void>()
  const Page = defineEntity({
    name: 'pages',
    initial: () => ({}),
    partitions: 1,
    methods: { wait: () => gate.promise },
    reads: { text: (_state, _input: string) => ({ text: 'x'.repeat(resultBytes) }) },
  })
  await driven(Page.serve({ client: httpProcess('owner').client }))
  await clock.advance(500)
  const page = Page.connect({ client: httpProcess('caller').client }).get('home')
  const waiting: Promise<unknown>[] = []
  const results: WeakRef<object>[] = []
  const read = async () => results.push(new WeakRef(await page.text('x'.repeat(inputBytes))))
  await driven(read())
  const before = await heldBytes()

  for (let turn = 0; turn < turns; turn++) {
    const first = read()
    waiting.push(page.wait())
    await driven(Promise.all([first, ...Array.from({ length: readsInTurn - 1 }, read)]))
  }
  const grownBytes = (await heldBytes()) - before
  const keptResults = results.filter((result) => result.deref() !== undefined).length
  tell(`with ${turns} waiting calls and large ${kind}, both ends have grown by ${(grownBytes / 1e6).toFixed(1)} MB`)
  gate.resolve()
  expect(await driven(Promise.all(waiting))).toHaveLength(turns)
  expect(grownBytes).toBeLessThan((turns * readsInTurn * largeBytes) / 10)
  expect(keptResults).toBe(0)
})

test('a call that was aborted between its retries is not kept by one that goes on retrying', async () => {
  const { fleet } = await httpMember()
  const carol = httpCaller().get('carol')
  await driven(carol.balance())
  await driven(fleet.leave())
  const [first, second] = [deferred<WeakRef<object>>(), new AbortController()]
  const begin = (controller: AbortController): void => {
    carol.deposit(1, { signal: controller.signal }).catch((reason: object) => first.resolve(new WeakRef(reason)))
    clock.setTimer(40_000, () => controller.abort({}))
  }
  begin(new AbortController())
  await driven(pause(20_000), 500)
  const retrying = Promise.allSettled(Array.from({ length: 50 }, () => carol.deposit(1, { signal: second.signal })))
  const reason = await driven(first.promise, 500)
  await clock.advance(1)
  await heldBytes()
  expect(reason.deref()).toBeUndefined()
  second.abort()
  await retrying
})
