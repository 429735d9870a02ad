/** The runbook "A leader fails at the same record" as printed, beside three replicas that keep throwing. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { eventually } from '../../support/eventually.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { sectionOf } from './pages.js'

const replica = `
import { once } from 'node:events'
import { CoordinationClient } from 'mandate'

const client = new CoordinationClient({ kafka: { brokers: process.env.KAFKA_BROKERS } })
await client.lead('relay', async (leadership) => {
  for (let seq = Number((await leadership.lastNote())?.text ?? 39) + 1; seq <= 44; seq++) {
    console.log('record ' + seq)
    if (seq === 42) throw new Error('bad record')
    await leadership.send({ topic: 'ticks', messages: [{ value: String(seq) }] }, { note: String(seq) })
  }
  await once(leadership.signal, 'abort')
}, { onError: 'retry' })
`

test('the replicas go on after the bad record, and skip nothing else', async () => {
  const section = sectionOf('docs/operations/runbooks.md', '## A leader fails at the same record')
  const [history = '', describe = '', script = '', move = ''] = [...section.matchAll(/```\w+\n(.*?)```/gs)].map(
    ([, block = '']) => block.trim(),
  )
  // Inside the project, the programs can import the package by its name.
  mkdirSync(projectPath('build/test'), { recursive: true })
  const folder = `build/test/${basename(mkdtempSync(projectPath('build/test/runbook-')))}`
  onTestFinished(() => rmSync(projectPath(folder), { recursive: true }))
  writeFileSync(projectPath(folder, 'move-checkpoint.mjs'), script)
  writeFileSync(projectPath(folder, 'replica.mjs'), replica)
  await using broker = await startDevBroker()
  broker.cluster.createTopic('ticks')

  function start(typed: string): Program {
    const [path = '', ...words] = typed
      .replace(/^mandate/, 'dist/cli/main.js')
      .replace(/^node /, `${folder}/`)
      .split(' ')
    const program = new Program(path, broker.bootstrap, words)
    onTestFinished(() => program.end())
    return program
  }
  async function jsonOf(typed: string) {
    const program = start(typed)
    await program.ended
    return JSON.parse(program.lines.join('\n'))
  }

  const replicas = [1, 2, 3].map(() => start('node replica.mjs'))
  await Promise.all(replicas.map((program) => program.line(/^record 42$/)))
  expect((await jsonOf(history)).terms.slice(0, 2)).toMatchObject([{ ending: 'vacated' }, { ending: 'vacated' }])

  const mistaken = start(move.replace('41', '40'))
  expect([await mistaken.ended, mistaken.stderr]).toEqual([1, expect.stringContaining('Error: The checkpoint is not')])
  expect(await jsonOf(describe)).toMatchObject({ roles: [{ note: { text: '41' } }] })

  const mover = start(move)
  expect(await mover.ended, mover.output).toBe(0)
  await Promise.any(replicas.map((program) => program.line(/^record 44$/)))
  const ticks = () => broker.cluster.committed('ticks').map(({ value }) => String(value))
  await eventually(async () => expect(ticks()).toEqual(['40', '41', '43', '44']))
  expect(await jsonOf(describe)).toMatchObject({ roles: [{ state: 'held', note: { text: '44' } }] })
})
