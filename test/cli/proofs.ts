/** Runs `mandate doctor --prove`, and asks kafkajs what it left on the cluster. */
import type { Admin } from 'kafkajs'
import type { ProofReport } from '../../src/client/internals.js'
import { kafkaAt } from '../support/kafkajs.js'
import { type Finished, type MandateOptions, mandate } from './mandate.js'

export const proofCodes: readonly string[] = [
  'fenced-produce',
  'fenced-add-partitions',
  'fenced-commit',
  'aborted-unseen',
  'conditional-mint',
  'append-time',
]

export interface Proved extends Finished, ProofReport {
  /** The verdict by the code of each proof that did not pass. */
  readonly unpassed: Readonly<Record<string, string>>
}

export function reportOf(finished: Finished): Proved {
  if (finished.stdout === '') throw new Error(`it ended with ${finished.code} and no report: ${finished.stderr}`)
  const report: ProofReport = JSON.parse(finished.stdout)
  const verdicts = proofCodes.map((code) => [code, report.proofs.find((proof) => proof.code === code)?.verdict])
  const unpassed = Object.fromEntries(verdicts.filter(([, verdict]) => verdict !== 'passed'))
  return { ...finished, ...report, unpassed }
}

export async function proveOn(
  brokers: readonly string[],
  flags: readonly string[] = [],
  options: MandateOptions = {},
): Promise<Proved> {
  return reportOf(await mandate(['doctor', '--prove', '-b', brokers.join(','), ...flags], options))
}

export function each(codes: readonly string[], verdict: string): Record<string, string> {
  return Object.fromEntries(codes.map((code) => [code, verdict]))
}

export async function withAdmin<T>(brokers: readonly string[], use: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = kafkaAt(brokers).admin()
  await admin.connect()
  try {
    return await use(admin)
  } finally {
    await admin.disconnect()
  }
}

export function topicsOf(brokers: readonly string[]): Promise<readonly string[]> {
  return withAdmin(brokers, (admin) => admin.listTopics())
}

/**
 * The keys in partition 0 that kafkajs reads as committed, up to a record that it appends itself. An open transaction
 * would hold that record back.
 */
export async function committedKeys(brokers: readonly string[], topic: string): Promise<readonly string[]> {
  const kafka = kafkaAt(brokers)
  const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 })]
  await Promise.all([producer.connect(), consumer.connect()])
  try {
    await producer.send({ topic, messages: [{ partition: 0, key: 'end', value: '' }] })
    await consumer.subscribe({ topic, fromBeginning: true })
    const keys: string[] = []
    return await new Promise((resolve, reject) => {
      const eachMessage = async ({ message }: { message: { key: Buffer | null } }): Promise<void> => {
        if (String(message.key) === 'end') resolve(keys)
        else keys.push(String(message.key))
      }
      consumer.run({ eachMessage }).catch(reject)
    })
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()])
  }
}
