/** The command line of `npm run chaos`. */
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { chosenKafkaVersion, isKafkaBefore } from '../../../tools/brokers/versions.js'
import type { RunOptions } from './checker/evidence.js'
import { longestLeaseMs } from './workload.js'

/** The checker holds all records in memory. */
const maxMinutes = 120
const shortestLeaseMs = 1_000
/** Faults that outlast a lease have to be short, if each is to come several times in five minutes. */
const walletsLeaseMs = 5_000
const maxSeed = 2 ** 32 - 1

export const usage: string = `Usage: npm run chaos -- [--minutes N] [--seed S] [--lease-ms N] [--transaction-version 0|2] [--eager-cleaner]
                        [--placement count|partition] [--wallets-only] [--transfers | --calls | --crashes]
       npm run chaos -- --check FOLDER
  --minutes              for how long faults begin, at most ${maxMinutes} (default 10)
  --seed                 chooses the schedule of faults (default: random)
  --lease-ms             the lease of all clients, from ${shortestLeaseMs} to ${longestLeaseMs} (default ${longestLeaseMs}, or ${walletsLeaseMs} with --wallets-only, --transfers or --calls)
  --transaction-version  level of the feature transaction.version (default 2; before Kafka 4.0 there is only 0)
  --eager-cleaner        compacts the coordination topic and the fleet topic within seconds, like the state topic
  --placement            how the wallets are owned: each by itself (count, the default), or by partition
  --wallets-only         runs no roles, shards or plain entities, and makes the faults of pods more often
  --transfers            as --placement partition --wallets-only, but messages and timers move money between the wallets
  --calls                as --placement partition --wallets-only, but callers use the methods and reads of a definition;
                         one of the three members runs the last release
  --crashes              members set exitNotice, and end by an exception, a rejection or process.exit
  --check                checks the evidence of an earlier run again, without brokers
MANDATE_KAFKA_VERSION and MANDATE_KAFKA_ZOOKEEPER choose the Kafka.`

export type Request = RunOptions | { readonly check: string } | 'help'

/** Throws an `Error` that names the flag and what it takes. */
export function readArguments(args: string[]): Request {
  const { values } = parseArgs({
    args,
    options: {
      minutes: { type: 'string', default: '10' },
      seed: { type: 'string', default: String(randomInt(maxSeed)) },
      'transaction-version': { type: 'string', default: isKafkaBefore('4.0') ? '0' : '2' },
      'lease-ms': { type: 'string' },
      'eager-cleaner': { type: 'boolean', default: false },
      placement: { type: 'string' },
      'wallets-only': { type: 'boolean', default: false },
      transfers: { type: 'boolean', default: false },
      calls: { type: 'boolean', default: false },
      crashes: { type: 'boolean', default: false },
      check: { type: 'string' },
      help: { type: 'boolean' },
    },
  })
  const {
    minutes,
    seed,
    'transaction-version': version,
    transfers: hasTransfers,
    calls: hasCalls,
    check,
    help,
  } = values
  const { placement = hasTransfers || hasCalls ? 'partition' : 'count' } = values
  const hasOnlyWallets = values['wallets-only'] || hasTransfers || hasCalls
  const lease = values['lease-ms'] ?? String(hasOnlyWallets ? walletsLeaseMs : longestLeaseMs)
  if (help) return 'help'
  if (check !== undefined) return { check }
  if (!(Number(minutes) > 0 && Number(minutes) <= maxMinutes))
    throw new Error(`--minutes takes a number above 0 and up to ${maxMinutes}, not "${minutes}"`)
  if (!/^\d+$/.test(seed) || Number(seed) > maxSeed)
    throw new Error(`--seed takes a whole number from 0 to ${maxSeed}, not "${seed}"`)
  if (!/^\d+$/.test(lease) || Number(lease) < shortestLeaseMs || Number(lease) > longestLeaseMs)
    throw new Error(`--lease-ms takes a whole number from ${shortestLeaseMs} to ${longestLeaseMs}, not "${lease}"`)
  if (version !== '0' && version !== '2') throw new Error(`--transaction-version takes 0 or 2, not "${version}"`)
  if (version === '2' && isKafkaBefore('4.0'))
    throw new Error(`Kafka ${chosenKafkaVersion} has no transaction version 2; leave --transaction-version out`)
  if (placement !== 'count' && placement !== 'partition')
    throw new Error(`--placement takes count or partition, not "${placement}"`)
  if (hasTransfers && placement === 'count') throw new Error('--transfers needs --placement partition, not "count"')
  if (hasCalls && placement === 'count') throw new Error('--calls needs --placement partition, not "count"')
  if (hasCalls && hasTransfers) throw new Error('Give either --calls or --transfers, not both')
  if (values.crashes && hasOnlyWallets)
    throw new Error('--crashes needs roles; leave out --wallets-only, --transfers and --calls')
  return {
    minutes: Number(minutes),
    seed: Number(seed),
    leaseMs: Number(lease),
    transactionVersion: version === '0' ? 0 : 2,
    hasEagerCleaner: values['eager-cleaner'],
    placement,
    hasOnlyWallets,
    hasTransfers,
    hasCalls,
    hasCrashes: values.crashes,
  }
}
