/** `mandate forget` counts on a standby that registers again when its entry is removed. The last release does that. */
import { beforeAll, expect, test } from 'vitest'
import { mandate } from '../../cli/mandate.js'
import { describeOnBothVersions, freshName } from '../../support/kafka-suites.js'
import { useLiveClients } from '../../support/live.js'
import { discardMembersAfterEach, historyTopic, Member, seenWaiting } from '../../support/live-member.js'
import { buildOlder, lastRelease, olderPath } from './older-build.js'

/** The standbys' challenge times are further apart than a test may take. */
const lease = { leaseMs: 900_000, staggerMs: 900_000 }

beforeAll(() => buildOlder(lastRelease))

describeOnBothVersions('forget beside the last release', (cluster) => {
  const newClient = useLiveClients(cluster)
  discardMembersAfterEach()

  test('a live standby behind two dead ones takes the role, and the checkpoint stays', async () => {
    const { bootstrap } = cluster()
    const [role, topic] = [freshName('forget'), await historyTopic(bootstrap)]
    const program = olderPath(lastRelease, `${lastRelease.memberProgram}.js`)
    const start = (memberId: string) => Member.start({ brokers: bootstrap, topic, memberId, ...lease }, program)
    const [live, ...dead] = await Promise.all([start('live'), start('dead-1'), start('dead-2')])
    const leadership = await newClient({ topic, ...lease }).acquire(role)
    await leadership.note('page 3')
    for (const standby of dead) {
      standby.acquire(role).catch(() => undefined)
      await seenWaiting(live, role, standby.memberId)
    }
    const takeover = live.acquire(role)
    await seenWaiting(live, role, 'live')
    await Promise.all(dead.map((standby) => standby.kill()))
    await leadership.resign()

    const { code, stderr } = await mandate(['forget', role, '--brokers', bootstrap.join(), '--topic', topic])
    expect([code, stderr]).toEqual([4, expect.stringContaining('live holds it')])
    await takeover
    const { holder, note } = await newClient({ topic }).describe(role, { notes: true })
    expect([holder, note?.text]).toEqual(['live', 'page 3'])
  })
})
