/**
 * A vitest reporter that writes the outcome and duration of each file to `--outputFile`, for `suites.mjs`. Vitest's JSON
 * reporter leaves out unhandled errors and crashed workers, so a failed file in the same run would hide them.
 */
import { writeFileSync } from 'node:fs'
import { relative } from 'node:path'

const secondsOf = ({ prepareDuration, setupDuration, collectDuration, duration }) =>
  (prepareDuration + setupDuration + collectDuration + duration) / 1000

// biome-ignore lint/style/noDefaultExport: vitest loads a reporter by its default export
export default class Reporter {
  #config

  onInit(vitest) {
    this.#config = vitest.config
  }

  /** Vitest prints errors only at the end, which a run that is cut off never reaches. */
  onTestCaseResult(test) {
    const { state, errors } = test.result()
    if (state !== 'failed') return
    for (const { message, stack = '', diff = '' } of errors) {
      // The stack of a timeout lacks the message.
      const frames = stack.match(/^ +at .*/gm) ?? []
      console.log([`Error in "${test.fullName}": ${message}`, ...frames, diff].join('\n'))
    }
  }

  onTestModuleEnd(module) {
    const [seconds, { cpuSeconds = 0 }] = [secondsOf(module.diagnostic()), module.meta()]
    const path = relative(this.#config.root, module.moduleId)
    if (seconds >= 3) console.log(`Took ${seconds.toFixed(0)} s, with ${cpuSeconds.toFixed(0)} s of CPU: ${path}`)
  }

  onTestRunEnd(modules, unhandledErrors) {
    const files = modules.map((module) => ({
      path: relative(this.#config.root, module.moduleId),
      state: module.state(),
      seconds: secondsOf(module.diagnostic()),
      tests: [...module.children.allTests()].map((test) => {
        const { state, errors } = test.result()
        return { name: test.fullName, state, error: errors?.[0]?.message }
      }),
    }))
    const errors = unhandledErrors.map(({ message, VITEST_TEST_PATH: path }) =>
      path === undefined ? String(message) : `${message} (${relative(this.#config.root, path)})`,
    )
    writeFileSync(this.#config.outputFile, JSON.stringify({ files, errors }))
  }
}
