/** What a client wants of the fleet topic. */
import { expect, test } from 'vitest'
import { settingsOf } from '../../src/options/settings.js'
import { MemoryCluster } from '../../src/testing/memory/cluster.js'
import { fleetTopicSpec } from '../../src/topics/topic-specs.js'

const kafka = new MemoryCluster()

test('the fleet topic is named after the coordination topic', () => {
  expect(fleetTopicSpec(settingsOf({ kafka }), true).topic).toBe('__coordination_fleet')
  expect(fleetTopicSpec(settingsOf({ kafka, topic: 'n'.repeat(243) }), true).topic).toBe(`${'n'.repeat(243)}_fleet`)
})

test('the fleet topic is created only if both the call and the client allow it', () => {
  const isMade = (createTopic: boolean, create: boolean): boolean =>
    fleetTopicSpec(settingsOf({ kafka, createTopic }), create).create
  expect([isMade(true, true), isMade(true, false), isMade(false, true)]).toEqual([true, false, false])
})

test('a coordination topic name that leaves no room for the fleet suffix is a CONFIG error', () => {
  const topic = 'n'.repeat(244)
  expect(() => fleetTopicSpec(settingsOf({ kafka, topic }), true)).toThrow(
    expect.objectContaining({
      code: 'CONFIG',
      option: 'topic',
      message: `topic '${topic}' is too long for fleets, whose topic would be '${topic}_fleet'; use at most 243 characters`,
    }),
  )
})
