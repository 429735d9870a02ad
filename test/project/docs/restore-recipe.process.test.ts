/** A restore from one dev broker into another, and the reset of the feed's group as the page on backups prints it. */
import { expect, test } from 'vitest'
import { defineEntity } from '../../../src/entities/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { type DevBroker, startDevBroker } from '../../../src/testing/index.js'
import { projectRoot } from '../../support/project-root.js'
import { runIn } from '../install/user-project.js'
import { sectionOf } from './pages.js'
import { snippetsOf } from './snippets.js'

async function depositOn({ bootstrap, cluster }: DevBroker, count: number): Promise<void> {
  cluster.createTopic('deposits')
  await using client = new CoordinationClient({ kafka: { brokers: bootstrap } })
  const messages = Array.from({ length: count }, () => ({ value: '1' }))
  await (await client.acquire('shop')).send({ topic: 'deposits', messages })
}

/** Rejects if the feed refuses to start, or the balance does not become the wanted one. */
async function feedUntil({ bootstrap }: DevBroker, name: string, balance: number): Promise<void> {
  const Account = defineEntity({
    name,
    initial: () => ({ balance: 0 }),
    methods: { deposit: (state) => ++state.balance },
    reads: { balance: (state) => state.balance },
  })
  await using client = new CoordinationClient({ kafka: { brokers: bootstrap } })
  const accounts = await Account.serve({ client })
  await Promise.race([
    accounts.feed('deposits', () => Account.message('bob').deposit(), { from: 'earliest' }),
    expect.poll(() => accounts.get('bob').balance(), { timeout: 60_000 }).toBe(balance),
  ])
}

test('the feed refuses the offsets of another dev broker, and skips no record after the reset', async () => {
  await using old = await startDevBroker()
  await using fresh = await startDevBroker()
  await depositOn(old, 3)
  await feedUntil(old, 'accounts', 3)
  await depositOn(fresh, 10)
  const fleet = `"$0" dist/cli/main.js fleet`
  const copy = `${fleet} export accounts --brokers ${old.bootstrap} | ${fleet} import accounts-2 --brokers ${fresh.bootstrap}`
  const copied = await runIn(projectRoot, 'sh', ['-c', copy, process.execPath])
  expect(copied.code, String(copied.stderr)).toBe(0)

  await expect(feedUntil(fresh, 'accounts-2', 13)).rejects.toMatchObject({
    code: 'CONFIG',
    message: expect.stringContaining('another cluster'),
  })

  const page = 'docs/operations/backup.md'
  const [recipe] = snippetsOf(page, sectionOf(page, '### Tell a feed where to begin'))
  const script = String(recipe?.code).replace('localhost:9092', `${fresh.bootstrap}`)
  const reset = await runIn(projectRoot, process.execPath, ['--input-type=module', '-e', script])
  expect(reset.code, String(reset.stderr)).toBe(0)
  await feedUntil(fresh, 'accounts-2', 13)
})
