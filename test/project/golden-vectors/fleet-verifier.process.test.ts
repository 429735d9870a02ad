/** The second implementation of the fleet's format against the published vectors, and against vectors that somebody changed. */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'
import { fleetVectors } from './fleet.js'
import { fleetVerifier } from './verifiers.js'

const [first = '', ...lines] = fleetVectors.trimEnd().split('\n')
const { missing } = fleetVerifier
if (missing !== undefined && process.env.CI === 'true') throw new Error(`The verifier cannot run: ${missing}`)

describe.skipIf(missing !== undefined)(missing === undefined ? 'the verifier' : `cannot run: ${missing}`, () => {
  const verifier = fleetVerifier.prepare()

  /** What it printed, and the last line of what it said. */
  function verified(given: readonly string[]) {
    const { stdout, stderr, status } = verifier.run(Buffer.from(`${given.join('\n')}\n`, 'latin1'))
    return { printed: stdout.toString('latin1'), said: stderr.trimEnd().split('\n'), status }
  }

  test('prints every published line as it is', () => {
    const said = [`${lines.length} vectors, 0 differ`]
    expect(verified([first, ...lines])).toEqual({ printed: fleetVectors, said, status: 0 })
  })

  // The strides put the flips at other places of the lines each time.
  test.each([0, 7, 19, 64, 128, 211])('notices a flipped bit in every vector, %i bytes on', (offset) => {
    const flipped = lines.map((line, index) => {
      const at = (index * 7919 + offset) % line.length
      return line.slice(0, at) + String.fromCharCode(line.charCodeAt(at) ^ 1) + line.slice(at + 1)
    })
    const { said, status } = verified([first, ...flipped])
    expect(said.at(-1)).toBe(`${lines.length} vectors, ${lines.length} differ`)
    expect(status).toBe(1)
  })

  test('makes the published vectors', () => {
    const script = projectPath('golden-vectors', 'verify', 'fleet_vectors.py')
    const { stdout, stderr } = spawnSync('python3', ['-B', script, 'generate'], { encoding: 'utf8' })
    expect(stderr).toBe('')
    expect(stdout).toBe(fleetVectors)
  })

  test.each(['partition', 'message', 'timer', 'erasure', 'backup', 'call'])(
    'makes the published vectors of %ss',
    (subject) => {
      const script = projectPath('golden-vectors', 'verify', `${subject}_vectors.py`)
      const { stdout, stderr } = spawnSync('python3', ['-B', script], { encoding: 'utf8' })
      expect(stderr).toBe('')
      expect(stdout).toBe(readFileSync(projectPath('golden-vectors', `${subject}s-v0`, 'vectors.json'), 'utf8'))
    },
  )
})
