/** The findings of `verify` about roles that are named like entities. */
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import type { VerifyFinding } from '../../src/verify/finding.js'
import { clock, newClient, useCluster } from '../support/memory.js'

useCluster()

async function serve(memberId: string, entities: readonly string[]): Promise<void> {
  const fleet = new Fleet({ client: newClient({ memberId }), name: 'f' })
  await clock.settle(fleet.join())
  for (const entity of entities) await clock.settle(fleet.open(entity))
}

async function clashesWith(roles: readonly string[]): Promise<readonly VerifyFinding[]> {
  const client = newClient()
  for (const role of roles) await clock.settle(client.acquire(role))
  return (await clock.settle(client.verify())).filter(({ code }) => code === 'stamp-clash')
}

test('each role that is named like an entity gets a warning', async () => {
  await serve('a', ['x', 'y/z', 'alone'])
  expect(await clashesWith(['f/x', 'f/y/z', 'f/other', 'g/x', 'x'])).toMatchObject([
    {
      severity: 'warning',
      role: 'f/x',
      found: "the role 'f/x' writes the same role header on its records as the entity 'x' of the fleet 'f'",
    },
    { severity: 'warning', role: 'f/y/z' },
  ])
})

test('a member may be named like an entity', async () => {
  await serve('x', ['x', 'y'])
  expect(await clashesWith(['f/y'])).toMatchObject([{ role: 'f/y' }])
})
