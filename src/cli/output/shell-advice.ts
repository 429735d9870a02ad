/**
 * Replaces the library's advice on functions and options with what the user of a subcommand can do.
 *
 * Advice on the options of a fleet's members stays, because only their program can follow it.
 */
import { flagName } from '../flag-name.js'

/** `flags` are the fields of the subcommand's flags, such as `leaseMs`. Undefined keeps the library's words. */
type Replacement = string | ((flags: readonly string[]) => string | undefined)

const ifFlag =
  (flag: string, words: string, otherwise?: string): Replacement =>
  (flags) =>
    flags.includes(flag) ? words : otherwise

/** `session.ts` derives `requestTimeoutMs` from this setting. `setting-names.ts` says where the user sets it. */
const timeout = 'the connection timeout (connectionTimeout)'

/** The library's exact words, and their replacement. A test finds each of them in the library. */
export const advice: readonly (readonly [words: string, replacement: Replacement])[] = [
  // Terms and jobs
  [
    'Stop the work of this term. lead() and schedule() rejoin the election by themselves; after acquire(), call it again',
    '',
  ],
  ['look for a blocked event loop or a Kafka outage', 'look for an overloaded machine or a Kafka outage'],
  ['it blocked the event loop, or was paused while busy,', 'it was overloaded or paused'],
  ['Use asynchronous calls or a worker thread', 'Check the load of this machine'],
  ['; see docs/guides/fail-over.md#work-that-blocks-the-event-loop', ''],
  ["The leader's function for role", 'The schedule of role'],
  [
    'Check whether the job crashes the process or blocks the event loop, as execSync does',
    'Check whether the command exhausts the memory or overloads the machine',
  ],
  ['any job or other code of that process', 'the command, or any other program on that machine'],
  ['Raise leaseMs for a job that must block', 'Raise leaseMs if the machine stalls'],
  ["clockSetBack: 'run' (--clock-set-back run)", '--clock-set-back run'],
  ['timeZone or --time-zone', '--time-zone'],
  ["set onError: 'retry'", 'pass --on-error retry'],
  ['Name a past due time of ', 'Pass --due with a past due time of '],
  ['; use a new id', ifFlag('due', '; pass another --id, or none')],
  ['send less in one call, or raise leaseMs; also ', ''],
  [', or raise leaseMs', ifFlag('leaseMs', ', or raise --lease-ms', '')],
  // The transaction timeout of a command is its lease.
  ['outlived transactionTimeoutMs', 'outlived the lease'],
  ['transactionTimeoutMs of ', 'The transaction timeout of '],
  ["the client's transactionTimeoutMs", 'the default lease'],
  ['or lower transactionTimeoutMs or leaseMs', 'or shorten the lease of every member (mandate run --lease-ms)'],
  ['lower transactionTimeoutMs or leaseMs', ifFlag('leaseMs', 'lower --lease-ms', 'raise that setting')],
  // Connections
  ['raise leaseMs and requestTimeoutMs', ifFlag('leaseMs', `raise --lease-ms and ${timeout}`, `raise ${timeout}`)],
  ['raise only leaseMs', ifFlag('leaseMs', 'raise --lease-ms', "raise the members' lease")],
  [
    "raise requestTimeoutMs or the call's timeoutMs",
    ifFlag('timeoutMs', `raise --timeout-ms or ${timeout}`, `raise ${timeout}`),
  ],
  ['raise requestTimeoutMs', `raise ${timeout}`],
  ['requestTimeoutMs is set, so raise that option', `${timeout} also limits requests, so raise it`],
  [', and maxWriteConnections of the clients at this address', ''],
  ['check `ssl` and `socketFactory` in the option `kafka`', 'check the TLS settings'],
  // Topics
  [' and createTopic is false', ''],
  ['set the option topic (--topic)', 'pass --topic'],
  ['with the topic option', 'with --topic'],
  ['set the topic option to', 'set --topic (in a program, the option topic) to'],
  ['the option deleteRetentionMs', '--delete-retention-ms'],
  ['The option applies only', 'The flag applies only'],
  [
    ' or `prepareTopic`, or start a client that creates it (option `createTopic`, or `mandate run`)',
    ' or the first `mandate run`',
  ],
  ['aboveTerm ', '--min-offset '],
  ['set the option partitions to', ifFlag('statePartitions', 'set --state-partitions to')],
  ["set placement: 'partition'", ifFlag('placement', 'pass --placement partition')],
  [
    "remove placement: 'partition' and durable.receive, which implies it",
    ifFlag('placement', 'leave out --placement partition'),
  ],
  // Reading and fleets
  ['The option from is', '--from is'],
  ['. To begin at an offset, give read() a list of { partition, offset }', ''],
  ['set keepServing: true', 'pass --keep-serving'],
  ['set keepServing: false', 'pass --stop-serving'],
  ['members() and `mandate fleet show` list them', '`mandate fleet show` lists them'],
]

/** No message of a fleet's members has an option with such a name, so it means the subcommand's flag. */
const optionsWithFlags = /(?<=^|[ (])(?:leaseMs|maxAttempts|memberId|keepServing)(?=[ ,;.)]|$)/g
/** The start of an error about an invalid value. */
const invalidOption = /^(?:[a-z]+[A-Z]\w+|cron|id|partitions|weight)(?= is )/

export function withShellAdvice(message: string, flags: readonly string[]): string {
  const asFlag = (option: string): string => (flags.includes(option) ? flagName(option) : option)
  const advised = advice.reduce(
    (text, [words, replacement]) => {
      const own = typeof replacement === 'string' ? replacement : (replacement(flags) ?? words)
      // A sentence that goes takes the full stop before it along.
      return own === '' ? text.replaceAll(`. ${words}`, '').replaceAll(words, '') : text.replaceAll(words, own)
    },
    message.replace(/\. In a bundle, give the client a function as decoders\.\w+/g, ''),
  )
  return advised.replace(optionsWithFlags, asFlag).replace(invalidOption, asFlag)
}
