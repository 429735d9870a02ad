/** The programs of the documentation compile against the public types. */
import { expect, test } from 'vitest'
import { generatedPages, pages, textOf } from './pages.js'
import { compileErrors, examplesOf, snippetsOf } from './snippets.js'

test('every block of JavaScript and TypeScript compiles against the public types', () => {
  const snippets = pages.flatMap((page) => snippetsOf(page, textOf(page)))
  expect(snippets.length).toBeGreaterThan(5)
  const wrong = { page: 'wrong', language: 'ts', code: "await leadership.send({ topic: 'commands', acks: 1 })\n" }
  expect(compileErrors([...snippets, wrong])).toEqual([expect.stringMatching(/^wrong-ts-\d+\.mts: .*acks/)])
})

test('every example of the API reference compiles against the public types', () => {
  const examples = generatedPages.flatMap((page) => examplesOf(page, textOf(page)))
  expect(examples.length).toBeGreaterThan(40)
  expect(compileErrors(examples)).toEqual([])
})
