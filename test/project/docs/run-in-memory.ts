/** Runs a block of the manual in the test's process. Its imports are replaced by the sources, and by what the test gives. */
import assert from 'node:assert/strict'
import { runInThisContext } from 'node:vm'
import ts from 'typescript'
import { expect, onTestFinished, vi } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { defineEntity } from '../../../src/entities/index.js'
import * as fleet from '../../../src/fleet/index.js'
import * as mandate from '../../../src/index.js'
import * as testing from '../../../src/testing/index.js'
import { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { mistakesIn } from '../../support/mistakes.js'

/** A client that the recipe creates has no logger, so it warns through the process. */
function failTestOnMistakes(client: mandate.CoordinationClient | undefined): void {
  const printed: string[] = []
  const note = ({ message }: Error): void => void printed.push(message)
  const alert = client && vi.spyOn(internalsOf(client).services.diagnostics, 'alert')
  process.on('warning', note)
  onTestFinished(() => {
    process.off('warning', note)
    const logged = alert?.mock.calls.map(([, message]) => message) ?? []
    expect(mistakesIn([...printed, ...logged].join('\n'))).toEqual([])
  })
}

export function run(code: string, client?: mandate.CoordinationClient, given: object = {}): Promise<unknown> {
  failTestOnMistakes(client)
  if (client) new MemoryNetwork().attach(client)
  const known = { ...mandate, ...fleet, ...testing, defineEntity, assert, client, ...given }
  const compilerOptions = { target: ts.ScriptTarget.ES2022 }
  // In a block of its own, a recipe may declare one of these names itself.
  const source = `async ({ ${Object.keys(known)} }) => {{${code.replace(/^(import|declare) .*\n|^export /gm, '')}}}`
  return runInThisContext(ts.transpile(source, compilerOptions))(known)
}
