/** Notes, and the jobs of the command line, on brokers. */
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { describeOnClusters } from '../cli/clusters.js'
import { endRunningAfterEach, startMandate } from '../cli/mandate.js'
import { freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'

describeOnClusters('notes and jobs', (cluster) => {
  endRunningAfterEach()
  const topic = freshName('coordination')
  const start = (subcommand: string, ...words: string[]) =>
    startMandate([subcommand, '--brokers', cluster().bootstrap.join(), '--topic', topic, ...words])

  test('forget has nothing to do without the notes topic', async () => {
    await start('init').finished
    const { code, stderr } = await start('forget', 'role').finished
    expect([code, stderr]).toEqual([0, expect.stringContaining('no notes topic')])
  })

  /** Kills a role's only member, and forgets the role once its lease has expired. */
  async function forgetAfterKill(): Promise<void> {
    const role = freshName('role')
    const member = start(
      'run',
      role,
      '--member-id',
      'a',
      '--lease-ms',
      '3000',
      '--',
      'sh',
      '-c',
      'echo; exec sleep 300',
    )
    await member.line(() => true)
    member.process.kill('SIGKILL')
    await using client = new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap), topic })
    for await (const { state } of client.watch(role)) if (state === 'expired') break
    const { code, stderr } = await start('forget', role).finished
    expect([code, stderr]).toEqual([0, expect.stringContaining(`the queue of "${role}", left by member a`)])
    expect(stderr).not.toContain('nothing to remove')
    expect((await client.roles()).map((one) => one.role)).not.toContain(role)
  }

  test('forget removes a killed member without the notes topic', forgetAfterKill)

  test('init makes the topic', async () => {
    expect(JSON.parse((await start('init', '--notes').finished).stdout)).toMatchObject({ notesTopic: `${topic}_notes` })
  })

  test('forget removes a killed member with the notes topic', forgetAfterKill)

  test('the next leader has a note of 64 KiB, and the broker refuses that of a fenced one', async () => {
    const kafka = kafkaAt(cluster().bootstrap)
    const [role, text] = [freshName('role'), 'é'.repeat(32_768)]
    await using client = new CoordinationClient({ kafka, topic })
    await using other = new CoordinationClient({ kafka, topic })
    const first = await client.acquire(role)
    await first.note(text)
    // A bare epoch bump leaves no record from which the leader could learn of it.
    const producer = kafka.producer({ transactionalId: role })
    await producer.connect()
    await producer.transaction()
    await producer.disconnect()
    await expect(first.note('stale')).rejects.toMatchObject({ code: 'FENCED' })
    await other.depose(role)
    expect(await (await other.acquire(role)).lastNote()).toEqual({ text, memberId: client.memberId, term: first.term })
  })

  test('--once-per runs one of two starts, and again after forget', async () => {
    const role = freshName('role')
    const once = () => start('run', role, '--once-per', '1h', '--', 'printenv', 'MANDATE_ATTEMPT').finished
    const ends = await Promise.all([once(), once()])
    expect(ends.map(({ code, stdout }) => `${code} ${stdout}`).sort()).toEqual(['0 1\n', '12 '])
    const late = await once()
    // On a slow machine `run` tells that it waits.
    expect([late.code, late.stdout, late.stderr.replace(/.*(wait|answer).*\n/gi, '')]).toEqual([12, '', ''])
    expect(await start('forget', role).finished).toMatchObject({ code: 0 })
    expect(await once()).toMatchObject({ code: 0 })
  })

  test('--cron repeats a command that TERM cut off, goes on after a failure, and describe shows it', async () => {
    const role = freshName('role')
    const script = 'echo $MANDATE_DUE $MANDATE_ATTEMPT; [ $MANDATE_ATTEMPT = 1 ] && exec sleep 300'
    const replica = (id: string) =>
      start('run', role, '--member-id', id, '--cron', '* * * * * *', '--', 'sh', '-c', script)
    const first = replica('a')
    const [due = ''] = (await first.line(() => true)).split(' ')
    const second = replica('b')
    first.process.kill('SIGTERM')
    expect(await first.finished).toMatchObject({ signal: 'SIGTERM' })
    expect(await second.line(() => true)).toBe(`${due} 2`)
    await second.line(() => true)
    const { runs } = JSON.parse((await start('describe', role).finished).stdout).roles[0]
    expect([...runs.slice(0, 2), ...runs.slice(-2)]).toMatchObject([
      { outcome: 'due' },
      { outcome: 'running' },
      { outcome: 'failed', memberId: 'b', dueAt: Date.parse(due) },
      { outcome: 'interrupted', memberId: 'a', dueAt: Date.parse(due) },
    ])
    expect((await start('describe', role, '-o', 'table').finished).stdout).toMatch(/ b +failed, attempt 2/)
    const refused = await start('forget', role).finished
    expect([refused.code, refused.stderr]).toEqual([4, expect.stringContaining("or stop the role's members first")])
    second.process.kill('SIGTERM')
    await second.finished
  })
})
