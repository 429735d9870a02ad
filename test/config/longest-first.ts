/** Starts the longest test files first, so that no worker is idle while the last file of a project runs. */
import { readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** Copied from `build/durations.json`, which `.ci/run` writes. Without it vitest would start the largest files first. */
const seconds: Readonly<Record<string, number>> = JSON.parse(
  readFileSync(new URL('durations.json', import.meta.url), 'utf8'),
)

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const secondsOf = ({ moduleId }: TestSpecification): number =>
      seconds[relative(this.ctx.config.root, moduleId)] ?? 0
    const groupOf = ({ project }: TestSpecification): number => project.config.sequence.groupOrder
    return (await super.sort(files)).sort(
      (one, other) => groupOf(one) - groupOf(other) || secondsOf(other) - secondsOf(one),
    )
  }
}
