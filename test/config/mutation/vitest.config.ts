/** The tests that Stryker runs against each mutant: only those of the pure rules that `stryker.json` names. */
import { defineConfig, type ViteUserConfig } from 'vitest/config'

const config: ViteUserConfig = defineConfig({
  test: {
    include: [
      'test/{election,format}/*.test.ts',
      'test/jobs/{next-step,order-rules,plan,reports}.test.ts',
      'test/producer/{checkpoint-stories,contents,note-order,seconds}.test.ts',
      'test/consumer/{batch-fit,commit-habit,packed-rows,taking}.test.ts',
      'test/topics/true-rows.test.ts',
      'test/kafka/requests/committed.test.ts',
      'test/base/public-failure.test.ts',
      'test/cli/vectors-demands.test.ts',
      'test/entities/escape-rules.test.ts',
      'test/fleet/{backup/start-rules,durable/outage-rules,messages/call-dates}.test.ts',
    ],
    exclude: ['**/*.{process,live,long}.test.ts', 'test/election/speed.test.ts'],
    setupFiles: ['test/config/property-seed.ts'],
    testTimeout: 60_000,
  },
})

export default config
