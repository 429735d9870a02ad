/** Writes the public surface as the report of a release, with which later sources are compared. */
import { writeFileSync } from 'node:fs'
import { projectPath } from '../../support/project-root.js'
import { compileSurface } from './declarations.js'
import { toText } from './promise-line.js'
import { publicSurface } from './surface.js'

const lines = (await publicSurface(compileSurface())).map(toText)
writeFileSync(projectPath('test/project/surface/released.txt'), `${lines.join('\n')}\n`)
