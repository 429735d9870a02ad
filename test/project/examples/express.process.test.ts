/** The guide's wallet on Express. */
import { rmSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { eventually } from '../../support/eventually.js'
import { freePort } from '../../support/free-ports.js'
import { ownLoopback } from '../../support/own-loopback.js'
import { Program } from '../../support/program.js'
import { projectPath } from '../../support/project-root.js'
import { recipeOf, whileRunning } from '../docs/recipe-trial.js'

test('the wallet of the guide turns errors into statuses, and stops', async () => {
  const code = recipeOf('service.md', '## Call entities from Express')
  await using broker = await startDevBroker()
  const [host, port] = [ownLoopback(), await freePort()]
  // Beside the compiled sources, where the package is found by its name.
  const file = `build/wallet-${port}.mjs`
  writeFileSync(projectPath(file), code)
  const program = new Program(file, broker.bootstrap, [], { HOST: host, PORT: String(port) })
  onTestFinished(() => program.end().then(() => rmSync(projectPath(file))))
  const deposit = async (id: string, amount: number): Promise<string> => {
    const headers = { 'content-type': 'application/json', 'idempotency-key': id }
    const init = { method: 'POST', headers, body: JSON.stringify({ amount }) }
    const response = await fetch(`http://${host}:${port}/accounts/ann/deposits`, init)
    return response.ok ? await response.text() : String(response.status)
  }

  await whileRunning(
    program,
    eventually(async () => (await deposit('first', 30)) === '{"balance":30}'),
  )
  expect(await deposit('first', 30)).toBe('{"balance":30}')
  const refused = [deposit('first', 1), deposit('x'.repeat(5_000), 1), deposit('second', -1)]
  expect(await Promise.all(refused)).toEqual(['422', '400', '400'])
  expect(await deposit('third', 5)).toBe('{"balance":35}')
  program.signal('SIGTERM')
  expect(await program.ended, program.output).toBe(0)
})
