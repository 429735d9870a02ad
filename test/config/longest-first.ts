/** Starts the longest test files first, so that no worker is idle while the last file of a project runs. */
import { basename } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** Without a cache, as in CI, vitest starts the largest files first. These are small, and take minutes. */
const long: ReadonlySet<string> = new Set([
  ...['mutants', 'sim', 'election-model', 'mutations', 'growth', 'leaks', 'dev-broker'].map(
    (name) => `${name}.process.test.ts`,
  ),
  ...['bench', 'two-versions', 'memory', 'kafka', 'demo', 'killed-leader', 'security'].map(
    (name) => `${name}.live.test.ts`,
  ),
])

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isLong = ({ moduleId }: TestSpecification): number => Number(long.has(basename(moduleId)))
    const groupOf = ({ project }: TestSpecification): number => project.config.sequence.groupOrder
    return (await super.sort(files)).sort((one, other) => groupOf(one) - groupOf(other) || isLong(other) - isLong(one))
  }
}
