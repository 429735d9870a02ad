/** Exits with 1, and lists the reasons, if the package in the working directory must not be published under the given tag. */
import { readFileSync } from 'node:fs'

const [tag, ...rest] = process.argv.slice(2)
if (!tag || rest.length > 0) {
  console.error('Give one tag: node tools/package/check-release.mjs vX.Y.Z')
  process.exit(2)
}

const { version, repository } = JSON.parse(readFileSync('package.json', 'utf8'))
const problems = []

if (tag !== `v${version}`)
  problems.push(`The tag is ${tag}, but package.json has version ${version}; tag v${version}, or change the version`)

if (!(typeof repository === 'string' ? repository : repository?.url))
  problems.push(
    "package.json has no repository, which provenance and the README's links need; run npm pkg set repository.url=URL",
  )

for (const page of ['README.md', 'docs/tutorial.md']) {
  const text = readFileSync(page, 'utf8').replace(/\s+/g, ' ')
  const [notice] = /not (yet )?on (the )?npm( registry)?( yet)?|not (yet published|published yet)/i.exec(text) ?? []
  if (notice) problems.push(`${page} says "${notice}"; tell the reader to install the package by its name`)
}

for (const problem of problems) console.error(problem)
if (problems.length > 0) process.exitCode = 1
