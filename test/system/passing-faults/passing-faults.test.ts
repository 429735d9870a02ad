/**
 * After a fault has passed, each part works again by itself, or its long-running call has rejected, or it has warned
 * that it has stopped for good. `table.ts` pins which of these happens.
 */
import { describe, expect, onTestFinished, test } from 'vitest'
import { isLongForm } from '../../support/form.js'
import { timeoutFactor } from '../../support/timeouts.js'
import { type FaultName, faults } from './faults.js'
import { parts } from './parts.js'
import { longTable, table } from './table.js'
import { courses, outcomeOf } from './trial.js'

describe.each(Object.keys(table) as (keyof typeof table)[])('%s', { timeout: timeoutFactor * 60_000 }, (part) => {
  const rows = { ...table[part], ...(isLongForm ? longTable[part] : undefined) }

  test.each(Object.entries(rows))('%s', async (fault, row) => {
    const unhandled: unknown[] = []
    const note = (reason: unknown): void => void unhandled.push(reason)
    process.on('unhandledRejection', note)
    onTestFinished(() => void process.off('unhandledRejection', note))

    const outcomes: string[] = []
    for (const course of courses.slice(0, row.length)) {
      outcomes.push(await outcomeOf(parts[part], faults[fault as FaultName], course).catch(String))
    }
    expect(outcomes).toEqual(row)
    expect(unhandled).toEqual([])
  })
})
