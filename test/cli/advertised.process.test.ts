/** The commands at a broker whose advertised address leads nowhere, or to another cluster. */
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { MemoryCluster, startDevBroker } from '../../src/testing/index.js'
import { silentLogger } from '../support/logger.js'
import { brokerAdvertising, wrongAddresses } from '../support/wrong-addresses.js'
import { endRunningAfterEach, mandate } from './mandate.js'

endRunningAfterEach()

async function usedBrokerAdvertising(address: string): Promise<string> {
  const kafka = new MemoryCluster({ brokers: 1 })
  const client = new CoordinationClient({ kafka })
  await client.prepareTopic()
  await client.close()
  return await brokerAdvertising(address, kafka)
}

test.each([
  ['refused', 'describe pump', 6],
  ['silent', 'roles', 6],
  ['unresolvable', 'doctor', 11],
] as const)('with an advertised address that is %s, %s names the setting', async (kind, command, exitCode) => {
  const address = await wrongAddresses[kind]()
  const brokers = await usedBrokerAdvertising(address)
  const { code, stdout, stderr } = await mandate([...command.split(' '), '-b', brokers, '--timeout-ms', '2000'])
  expect(stdout + stderr).toMatch(new RegExp(`${address}.*the broker advertises this address.*advertised.listeners`))
  expect(code).toBe(exitCode)
})

test('doctor finds a tunnel to a broker that advertises the address of an unused cluster', async () => {
  await using own = await startDevBroker({ brokers: 1, logger: silentLogger })
  const tunnel = await usedBrokerAdvertising(own.bootstrap.join())
  const { stdout } = await mandate(['doctor', '-b', tunnel, '-o', 'json', '--timeout-ms', '4000'])
  expect(JSON.parse(stdout).findings[0]).toMatchObject({ code: 'cluster-id', severity: 'error' })
})
