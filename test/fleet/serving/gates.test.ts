/** The end of many entities keeps pace with the writes of their rows. */
import { expect, test, vi } from 'vitest'
import { EndingGate, Slices } from '../../../src/fleet/serving/gates.js'
import { clock, useCluster } from '../../support/memory.js'

useCluster()

test('no further entity ends while 2,500 rows are unwritten, and a leave waits for the last row', async () => {
  const gate = new EndingGate(new Slices(clock))
  const [mayEnd, mayLeave] = [vi.fn(), vi.fn()]
  const callsAfter = async (rows: number): Promise<number[]> => {
    for (let row = 0; row < rows; row++) gate.countUnwritten(-1)
    await clock.advance(100)
    return [mayEnd.mock.calls.length, mayLeave.mock.calls.length]
  }
  for (let row = 0; row < 2_500; row++) gate.countUnwritten(1)
  void Promise.resolve(gate.pause()).then(mayEnd)
  void gate.written().then(mayLeave)
  expect(await callsAfter(0)).toEqual([0, 0])
  expect(await callsAfter(2_499)).toEqual([1, 0])
  expect(await callsAfter(1)).toEqual([1, 1])
})
