/** The tests that Stryker runs against each mutant: only those of the pure rules that `stryker.json` names. */
import { defineConfig, type ViteUserConfig } from 'vitest/config'

const config: ViteUserConfig = defineConfig({
  test: {
    include: [
      'test/{election,format}/*.test.ts',
      'test/jobs/plan.test.ts',
      'test/entities/escape-rules.test.ts',
      'test/fleet/backup/start-rules.test.ts',
    ],
    exclude: ['**/*.{process,live,long}.test.ts', 'test/election/speed.test.ts'],
    setupFiles: ['test/config/property-seed.ts'],
    testTimeout: 60_000,
  },
})

export default config
