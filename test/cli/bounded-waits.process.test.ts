/** What `--wait-ms` bounds besides the wait for a role. */
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { MemoryCluster, startDevBroker } from '../../src/testing/index.js'
import { mandate } from './mandate.js'

test('run --once-per gives up on a notes topic that does not respond, and frees the role', async () => {
  const cluster = new MemoryCluster()
  await using broker = await startDevBroker({ cluster })
  await using client = new CoordinationClient({ kafka: cluster })
  await client.prepareTopic({ notes: true })
  cluster.rule(
    {
      api: 'ListOffsets',
      when: ({ request }) =>
        JSON.stringify(request, (_, value) => (typeof value === 'bigint' ? 0 : value)).includes('_notes'),
      times: Number.POSITIVE_INFINITY,
    },
    { do: 'answer', errorCode: 6 },
  )
  const flags = ['--brokers', broker.bootstrap.join(), '--once-per', '1h', '--wait-ms', '1000']
  expect(await mandate(['run', 'job', ...flags, '--', 'echo', 'ran'])).toMatchObject({
    code: 6,
    stdout: '',
    stderr: expect.stringContaining('the notes topic could not be read within --wait-ms'),
  })
  expect(await client.describe('job')).toMatchObject({ state: 'vacant' })
})

test('fleet weight waits until the member uses the weight', async () => {
  const cluster = new MemoryCluster()
  await using broker = await startDevBroker({ cluster })
  const link = cluster.link()
  await using client = new CoordinationClient({ kafka: link, memberId: 'a' })
  const fleet = new Fleet({ client, name: 'tenants', start: () => ({}) })
  await fleet.join()
  const weigh = async (weight: string, waitMs: string) => {
    const flags = ['--brokers', broker.bootstrap.join(), '--wait-ms', waitMs, '-o', 'json']
    const { code, stdout } = await mandate(['fleet', 'weight', 'tenants', 'a', weight, ...flags])
    return { code, ...JSON.parse(stdout) }
  }
  expect(await weigh('0.3334', '60000')).toMatchObject({ code: 0, done: true })
  link.silence()
  expect(await weigh('0.334', '300')).toMatchObject({ code: 4, pending: expect.stringContaining('the weight 0.333') })
  link.heal()
})
