/** Runs a block of the manual in the test's process. Its imports are replaced by the sources, and by what the test gives. */
import assert from 'node:assert/strict'
import { runInThisContext } from 'node:vm'
import ts from 'typescript'
import { defineEntity } from '../../../src/entities/index.js'
import * as fleet from '../../../src/fleet/index.js'
import * as mandate from '../../../src/index.js'
import * as testing from '../../../src/testing/index.js'
import { MemoryNetwork } from '../../../src/testing/memory-network.js'

export function run(code: string, client?: mandate.CoordinationClient, given: object = {}): Promise<unknown> {
  if (client) new MemoryNetwork().attach(client)
  const known = { ...mandate, ...fleet, ...testing, defineEntity, assert, client, ...given }
  const compilerOptions = { target: ts.ScriptTarget.ES2022 }
  // In a block of its own, a recipe may declare one of these names itself.
  const source = `async ({ ${Object.keys(known)} }) => {{${code.replace(/^(import|declare) .*\n|^export /gm, '')}}}`
  return runInThisContext(ts.transpile(source, compilerOptions))(known)
}
