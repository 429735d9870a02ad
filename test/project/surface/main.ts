/** Writes the public surface as the report of a release, with which later sources are compared. */
import { writeFileSync } from 'node:fs'
import { broken } from './compare.js'
import { compileSurface } from './declarations.js'
import { reportOf, toText } from './promise-line.js'
import { released, releasedPath } from './released.js'
import { publicSurface } from './surface.js'
import { promisesOfTypes } from './types.js'

const program = compileSurface()
const lines = await publicSurface(program)

// Output is sampled from running commands. A failed sample must not silently take promises out of the report.
// Types are compared as the release spelled them, because a type may have been exported since.
const today = reportOf([...lines, ...promisesOfTypes(program, released)])
const breaks = broken(released, today, program)
if (breaks.length > 0) throw new Error(`${releasedPath} was not written:\n\n${breaks.join('\n\n')}`)

writeFileSync(releasedPath, `${lines.map(toText).join('\n')}\n`)
