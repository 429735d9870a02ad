/** The billing example, by its one command. The count of stock kafkajs depends on chance, so it is only printed. */
import { expect, test } from 'vitest'
import { isLongForm, tell, testWhere } from '../../support/form.js'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { Program } from '../../support/program.js'

async function expectBilledOnce(brokers: readonly string[] | undefined): Promise<void> {
  const program = new Program('build/test/project/examples/billing/main.js', brokers)
  expect(await program.ended, program.output).toBe(0)
  expect(program.output).toMatch(/^mandate: (\d{2,}) orders, \1 billed once, 0 more than once, 0 not at all$/m)
  for (const line of program.lines.slice(-2)) tell(line)
}

testWhere(isLongForm, 'the billing example starts a dev broker where no cluster is named', () =>
  expectBilledOnce(undefined),
)

for (const { name, kind } of [...kinds(), ...(isLongForm ? kinds({ nodes: 3 }) : [])]) {
  describeWithKafka(`the billing example on ${name}`, kind, (cluster) => {
    test('bills each order once, although one process is killed and one is frozen', () =>
      expectBilledOnce(cluster().bootstrap))
  })
}
