/** A burst that the backlog refuses fails very many writes at once. Forgetting them must not block the event loop. */
import { expect, test } from 'vitest'
import { coordinationError } from '../../src/base/errors.js'
import { Checkpoints } from '../../src/producer/checkpoints.js'

function cpuOf(work: () => void): number {
  const before = process.cpuUsage()
  work()
  const { user, system } = process.cpuUsage(before)
  return user + system
}

const open = (): Checkpoints =>
  new Checkpoints({ name: 'pump', errorOf: (message) => coordinationError('CLOSED', message, {}), stop() {} })

test('to settle failed writes costs about as much as to fail them', () => {
  const checkpoints = open()
  const error = new Error('The backlog is full')
  const writes = Array.from({ length: 300_000 }, () => checkpoints.send(undefined))
  const failing = cpuOf(() => {
    for (const write of writes) write.failed(error)
  })
  const settling = cpuOf(() => {
    for (const write of writes) checkpoints.settled(write)
  })
  expect(settling).toBeLessThan(10 * failing)
})

test('a failure that has settled beside a transact is forgotten with it, so a later gap refuses no earlier write', () => {
  const checkpoints = open()
  const [slow, quick] = [checkpoints.send(undefined), checkpoints.send(undefined)]
  const transact = checkpoints.transact(undefined)
  slow.failed(new Error())
  quick.failed(new Error())
  for (const write of [quick, transact, slow]) checkpoints.settled(write)
  const [earlier, failed] = [checkpoints.send(undefined), checkpoints.send(undefined)]
  const noted = checkpoints.send({ note: '1' })
  failed.failed(new Error())
  expect([earlier.refusal, noted.refusal?.code]).toEqual([undefined, 'CLOSED'])
})
