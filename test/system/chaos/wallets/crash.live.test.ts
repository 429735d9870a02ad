import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { quickCleaner } from '../../../consumer/generated-logs.js'
import { eventually } from '../../../support/eventually.js'
import { startFrameProxy } from '../../../support/frame-proxy.js'
import { freePort } from '../../../support/free-ports.js'
import { readByJava } from '../../../support/java.js'
import { describeWithOwnKafka } from '../../../support/kafka-suites.js'
import { readCommittedLog } from '../../../support/raw-log.js'
import { entriesOf } from '../checker/evidence.js'
import { isServed, walletHistoryOf } from '../checker/wallet-history.js'
import { changedAnswers, wrongBookings, wrongSums } from '../checker/wallet-rules.js'
import { openJournal, readJournals } from '../journal.js'
import { Pod } from '../pod.js'
import { attemptCall } from './call.js'
import { killInWrite } from './kill-in-write.js'
import { makeWalletTopics, stateSampler } from './state-topic.js'
import { type Answer, type Call, walletTopics } from './workload.js'

const wallet = 'wallet'
/** The default of `idMs`: no id expires, however slow the machine is. */
const idMs = 600_000

describeWithOwnKafka(
  'a durable wallet on a compacted state topic',
  { nodes: 1, transactionVersion: 2, overrides: quickCleaner },
  (cluster) => {
    test('books each debit once, wherever kill -9 meets it', async () => {
      const { bootstrap } = cluster()
      const folder = mkdtempSync(join(tmpdir(), 'mandate-wallets-'))
      onTestFinished(() => rmSync(folder, { recursive: true }))
      const note = openJournal(folder, 'test')
      const port = await freePort()
      await makeWalletTopics(bootstrap, 100)
      const proxy = await startFrameProxy(bootstrap)
      await using pod = new Pod({ program: 'wallet-pod', name: 'pod', folder, note, leaseMs: 5_000, idMs, port, proxy })

      let attempts = 0
      const attempt = (id: string, kind: Call['kind'] = 'debit'): Promise<Answer> => {
        const manner = { isAsync: false, refusal: 'refused', notAfter: Number.MAX_SAFE_INTEGER } as const
        return attemptCall(note, port, { id, wallet, kind, amount: 1, attempt: attempts++, ...manner })
      }
      const untilServed = (id: string, kind?: Call['kind']): Promise<Answer | false> =>
        eventually(async () => {
          const answer = await attempt(id, kind)
          return isServed(answer) && answer
        })
      const onAnotherPod = async (id: string): Promise<Answer | false> => {
        await pod.startAgain('new id')
        return await untilServed(id)
      }

      // The first id moves from the state's header into an id record, and the cleaner removes older states.
      const sample = stateSampler(bootstrap)
      await untilServed('first')
      const seen = { credits: 0, idRecords: 0, removed: 0 }
      await eventually(async () => {
        await untilServed(`credit ${seen.credits++}`, 'credit')
        const { idRecords, removed } = await sample()
        seen.idRecords += idRecords
        seen.removed += removed
        return seen.idRecords > 0 && seen.removed > 0
      })
      const after = (debits: number) => ({
        result: 'done',
        balance: 100 + seen.credits - debits,
        version: seen.credits + debits,
      })

      await Promise.all([killInWrite(bootstrap, [pod], 'before EndTxn'), untilUnknown('aborted')])
      const firstRepeat = attempts
      expect(await onAnotherPod('aborted')).toMatchObject(after(2))

      await Promise.all([killInWrite(bootstrap, [pod], 'after EndTxn'), untilUnknown('unheard')])
      expect(await onAnotherPod('unheard')).toMatchObject({ ...after(3), hasRun: false })

      expect(await untilServed('answered')).toMatchObject(after(4))
      await pod.end('SIGKILL')
      expect(await onAnotherPod('answered')).toMatchObject({ ...after(4), hasRun: false })
      expect(await untilServed('first')).toMatchObject({ balance: 99, version: 1, hasRun: false })

      await eventually(async () => {
        const logs = await Promise.all(Object.values(walletTopics).map((topic) => readCommittedLog(bootstrap, topic)))
        return logs.flat().every(({ outcome }) => outcome !== 'open')
      })
      const journal = readJournals(folder)
      const history = walletHistoryOf({ journal, consumed: await readByJava(bootstrap, Object.values(walletTopics)) })
      const debits = history.bookings.get(wallet)?.filter(({ change }) => change < 0)
      expect(debits?.map(({ id }) => id)).toEqual(['first', 'aborted', 'unheard', 'answered'])
      expect(debits?.[1]?.attempt).toBeGreaterThanOrEqual(firstRepeat)
      expect([...wrongBookings(history), ...changedAnswers(history), ...wrongSums(history)]).toEqual([])
      expect(entriesOf(journal, 'crashed')).toEqual([])

      /** On a slow machine the pod may have lost its lease, and then refuses the call without a write. */
      function untilUnknown(id: string): Promise<boolean> {
        return eventually(async () => (await attempt(id)).result === 'unknown')
      }
    })
  },
)
