/** The program that asks who leads, run beside the one that leads. */
import { expect, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { Program } from '../../support/program.js'
import { inThreeTries } from './three-tries.js'

test('tells who leads, and that it has ended', async () => {
  await using broker = await startDevBroker()
  const leader = new Program('examples/first.mjs', broker.bootstrap)
  const programs = [leader]
  try {
    const [, memberId = ''] = await leader.line(/^(\S+) waits for its turn$/)
    const [, term = ''] = await leader.line(/^leading: term (\d+),/)
    const program = await inThreeTries(async () => {
      const asker = new Program('examples/describe.mjs', broker.bootstrap, ['greeter'])
      programs.push(asker)
      expect((await asker.line(/^greeter .+/))[0]).not.toContain('unproven')
      return asker
    })
    await program.line(new RegExp(`^greeter is led by ${memberId} since \\d{4}-.+Z$`))
    await program.line(/^waiting: nobody$/)
    await program.line(new RegExp(`^held: ${memberId}, term ${term}$`))
    leader.signal('SIGINT')
    await program.line(/^vacant: -, term -$/)
    program.signal('SIGINT')
    expect(await program.ended, program.output).toBe(0)
    expect(program.stderr).toBe('')
  } finally {
    await Promise.all(programs.map((program) => program.end()))
  }
})
