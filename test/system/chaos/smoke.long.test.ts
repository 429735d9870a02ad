import { expect, onTestFinished, test } from 'vitest'
import { tell } from '../../support/form.js'
import { describeWithBrokers } from '../../support/kafka-suites.js'
import { Program } from '../../support/program.js'

async function chaos(...args: string[]): Promise<readonly string[]> {
  const program = new Program('build/test/system/chaos/main.js', undefined, args)
  onTestFinished(() => program.signal('SIGTERM'))
  expect(await program.ended, program.output).toBe(0)
  return program.lines
}

describeWithBrokers('a minute of chaos', () => {
  test('is clean, and its evidence gives the same report again', async () => {
    const [first = '', ...report] = await chaos(
      '--minutes',
      '1',
      '--seed',
      '3',
      '--transaction-version',
      '0',
      '--eager-cleaner',
    )
    for (const line of report) tell(line)
    expect(report).toContainEqual(expect.stringMatching(/^faults: [1-9]/))
    expect(await chaos('--check', first.replace('evidence: ', ''))).toEqual(report)
  })
})
