/** The runbook's steps to choose a successor, with copies of the first example. */
import { expect, onTestFinished, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { eventually } from '../../support/eventually.js'
import { Program } from '../../support/program.js'
import { sectionOf } from './pages.js'

test('the last standby leads next, and the stopped processes queue behind it', async () => {
  const [, command = ''] =
    /`mandate (.+?)`/.exec(sectionOf('docs/operations/runbooks.md', '### Choose the successor')) ?? []
  await using broker = await startDevBroker()

  async function queue(): Promise<readonly string[]> {
    const asker = new Program('dist/cli/main.js', broker.bootstrap, command.replace('ROLE', 'greeter').split(' '))
    await asker.ended
    const [{ holder, roster }] = JSON.parse(asker.lines.join('\n')).roles
    return [holder, ...roster.map(({ memberId }: { memberId: string }) => memberId)]
  }
  async function join() {
    const program = new Program('examples/first.mjs', broker.bootstrap)
    onTestFinished(() => program.end())
    const [, id] = await program.line(/^(\S+) waits for its turn$/)
    await eventually(async () => expect(await queue()).toContain(id))
    return { program, id }
  }

  const [leader, first, second, choice] = [await join(), await join(), await join(), await join()]
  expect(await queue()).toEqual([leader.id, first.id, second.id, choice.id])
  for (const { program } of [first, second, leader]) {
    program.signal('SIGTERM')
    expect(await program.ended, program.output).toBe(0)
  }
  await choice.program.line(/^leading: /)
  const restarted = await join()
  expect(await queue()).toEqual([choice.id, restarted.id])
})
