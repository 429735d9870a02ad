/** The example of three pods, run by its one command. Its verdict is compared with the raw log. */
import { describe, expect, onTestFinished, test } from 'vitest'
import { describeUnless } from '../../support/describe-unless.js'
import { rounds, tell } from '../../support/form.js'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { Program } from '../../support/program.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { missingServer, redis } from '../../support/servers.js'

const tenants = rounds(15, 1_000)

describe.each(kinds())('on $name', ({ kind }) => {
  describeWithKafka('the example of tenants', kind, (cluster) => {
    describeUnless(missingServer(redis), 'beside Redis', () => {
      /** The orders of each tenant as they lie in the log. */
      async function run(only: string): Promise<readonly (readonly number[])[]> {
        const { bootstrap } = cluster()
        const program = new Program('examples/tenants/run.mjs', bootstrap, [
          '--only',
          only,
          '--tenants',
          String(tenants),
          // On a busy machine healthy pods lose the example's short lease.
          '--lease-ms',
          '10000',
        ])
        onTestFinished(() => program.signal('SIGTERM'))
        expect(await program.ended, program.output).toBe(0)
        tell(program.lines.join('\n'))
        const [, topic = ''] = await program.line(/, topic (.+)/)
        const byTenant = new Map<string, number[]>()
        for (const { outcome, value } of await readCommittedLog(bootstrap, topic)) {
          const { tenant, order } = JSON.parse(String(value))
          const counts = order !== undefined && (outcome === 'committed' || outcome === 'plain')
          if (counts) byTenant.set(tenant, [...(byTenant.get(tenant) ?? []), order])
        }
        const orders = [...byTenant.values()]
        const doubled = orders.reduce((sum, list) => sum + list.length - new Set(list).size, 0)
        expect(program.lines.at(-1)).toContain(`The log has ${orders.flat().length} orders: 0 lost, ${doubled} doubled`)
        return orders
      }

      test('writes each order once and in order while pods are replaced, killed and frozen', async () => {
        const [orders] = await Promise.all([run('mandate'), run('redis')])
        expect(orders).toHaveLength(tenants)
        for (const list of orders) expect(list).toEqual(list.map((_, index) => index + 1))
      })
    })
  })
})
