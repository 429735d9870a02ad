/**
 * What can be typed after `mandate`: the subcommands with their operands, flags and help.
 *
 * It parses the words and calls the subcommand. Each `act` imports its code on demand, because most of the start-up time
 * is loading. So import only types from `subcommands/` here: `--help` must load no Kafka client.
 */
import { Command, CommanderError } from 'commander'
import { type ExitStatus, exitCodes } from './exit-codes.js'
import {
  addFlags,
  type FlagTable,
  type FlagWithDefault,
  given,
  oneOf,
  startOfReading,
  text,
  texts,
  wholeNumber,
} from './flags.js'
import { printableLines } from './output/printable.js'
import { writeError } from './output/standard-error.js'
import { writeOutput } from './output/standard-output.js'
import { jobFlags } from './run/job-flags.js'
import type { ClusterFlags, OutputFlags, ResultFlags } from './session.js'
import type { ConsoleFlags } from './subcommands/console.js'
import type { DeposeFlags } from './subcommands/depose.js'
import type { DescribeFlags } from './subcommands/describe.js'
import type { DevBrokerFlags } from './subcommands/dev-broker.js'
import type { DoctorFlags } from './subcommands/doctor.js'
import type { ExportFlags, ImportFlags } from './subcommands/fleet-backup.js'
import type { CallFlags } from './subcommands/fleet-call.js'
import type { RetryFlags } from './subcommands/fleet-commands.js'
import type { ForgetFlags } from './subcommands/fleet-forget.js'
import type { LeftoversFlags, PruneFlags } from './subcommands/fleet-leftovers.js'
import type { DiscardFlags } from './subcommands/fleet-messages.js'
import type { DrainFlags, MoveFlags, RequestFlags } from './subcommands/fleet-requests.js'
import type { StateFlags } from './subcommands/fleet-state.js'
import type { InitFlags } from './subcommands/init.js'
import type { ReadFlags } from './subcommands/read.js'
import type { RunFlags } from './subcommands/run.js'
import type { CheckVectorsFlags, VectorsFlags, VerifyVectorsFlags } from './subcommands/vectors.js'

const clusterFlags: FlagTable<ClusterFlags> = {
  brokers: {
    ...text('<list>', 'comma-separated host:port list (default: $KAFKA_BROKERS, $KAFKA_BOOTSTRAP_SERVERS)'),
    letter: 'b',
  },
  config: text('<file>', 'properties file with the setting names of Java clients or librdkafka'),
  clientId: text('<id>', 'the client.id that brokers log (default: mandate)'),
  topic: text('<name>', 'the coordination topic (default: __coordination_state)'),
  logLevel: { ...text('<level>', 'debug, info, warn, error or silent'), byDefault: 'warn' },
}

const output = { ...text('<format>', 'table, json or ndjson (default: table on a terminal)'), letter: 'o' }

function timeoutMs(byDefault: number, help = 'how long to wait for the result'): FlagWithDefault<number> {
  return { ...wholeNumber('<ms>', help), byDefault }
}

const resultFlags: FlagTable<ResultFlags> = { ...clusterFlags, output, timeoutMs: timeoutMs(15_000) }

const deleteRetentionMs = wholeNumber(
  '<ms>',
  'delete.retention.ms of new topics: how long a broker may be offline (default and minimum: 3600000)',
)

const runFlags: FlagTable<RunFlags> = {
  memberId: text('<id>', 'the id of this process in the election (default: host, process id and random digits)'),
  leaseMs: wholeNumber('<ms>', 'how long standbys wait after each renewal before a takeover (default: 30000)'),
  graceMs: wholeNumber('<ms>', 'time between SIGTERM and SIGKILL for the command (default: a sixth of the lease)'),
  waitMs: wholeNumber('<ms>', 'give up after waiting this long for the role; 0 = one attempt (default: wait)'),
  restart: given('after losing the role, wait for the role again and restart the command'),
  deleteRetentionMs,
  ...jobFlags,
  ...clusterFlags,
}

const waitForOutcome = wholeNumber('<ms>', "how long to wait for the owner's result (default: 5000)")

const describeFlags: FlagTable<DescribeFlags> = {
  waitMs: wholeNumber(
    '<ms>',
    'wait this long for a renewal that proves a leader alive; one lease is enough (default: 0)',
  ),
  ...resultFlags,
}

const readFlags: FlagTable<ReadFlags> = {
  from: {
    ...startOfReading('earliest, latest, a time such as 2026-01-31T08:00Z, or ms since 1970'),
    byDefault: 'earliest',
  },
  follow: given('keep waiting for new records at the end of the topic'),
  partition: wholeNumber('<number>', 'read only this partition (default: all)'),
  limit: wholeNumber('<count>', 'stop after this many records'),
  ...clusterFlags,
  output: { ...output, help: 'table or ndjson (default: table on a terminal)' },
}

const waitUntilDone = wholeNumber(
  '<ms>',
  'wait this long for the request to take effect, else exit with 4 (default: do not wait)',
)

const initFlags: FlagTable<InitFlags> = {
  partitions: wholeNumber('<count>', 'partitions of a new coordination topic (default: 16)'),
  replicationFactor: wholeNumber('<count>', 'replication factor of new topics (default: 3, or the number of brokers)'),
  deleteRetentionMs,
  fleet: given('create the fleet topic too'),
  notes: given('create the notes topic too, for checkpoints and job runs'),
  durable: texts('<fleet>', 'create the state topic of this fleet too, and the fleet topic; may be repeated'),
  statePartitions: wholeNumber(
    '<count>',
    'partitions of new state topics (default: 16, or 32 with --placement partition)',
  ),
  placement: oneOf(
    ['partition'],
    'new state topics are owned by partition, as defineEntity needs (default: by entity)',
  ),
  minOffset: text('<term>', 'pad the partitions until every later term is above this one'),
  ...resultFlags,
  timeoutMs: timeoutMs(900_000),
}

const consoleFlags: FlagTable<ConsoleFlags> = {
  host: { ...text('<address>', 'address to listen on'), byDefault: '127.0.0.1' },
  port: { ...wholeNumber('<number>', 'port to listen on; 0 picks a free port'), byDefault: 7467 },
  allowHost: text('<names>', "comma-separated host names to accept in the Host header, such as a proxy's"),
  ...clusterFlags,
}

const devBrokerFlags: FlagTable<DevBrokerFlags> = {
  topic: texts('<name>', 'create this topic, with one partition or as NAME:PARTITIONS; may be repeated'),
  port: {
    ...wholeNumber('<port>', 'port of the first broker; the others use the next ports; 0 picks free ports'),
    byDefault: 9_092,
  },
  brokers: { ...wholeNumber('<count>', 'how many brokers'), byDefault: 1 },
  transactionVersion: {
    ...wholeNumber('<level>', 'level of the feature transaction.version: 0 or 2'),
    byDefault: 2,
  },
}

/** One subcommand: its help, its flags, and what it does with the words that are no flags. */
interface Subcommand<Flags> {
  readonly summary?: string
  readonly description: string
  /** Help by operand, such as `<role>`. */
  readonly operands?: Readonly<Record<string, string>>
  readonly flags: FlagTable<Flags>
  readonly example: string
  readonly act: (operands: readonly string[], flags: Flags) => Promise<ExitStatus>
}

/** Parses `words` and calls the subcommand. Resolves with how this process is to end. @throws what that throws. */
export async function callSubcommand(words: readonly string[], version: string): Promise<ExitStatus> {
  // `run` starts the words behind the first `--` as its command, so they are not parsed here.
  const end = words[0] === 'run' ? words.indexOf('--') : -1
  const [own, commandWords] = end < 0 ? [words, []] : [words.slice(0, end), words.slice(end + 1)]
  let status: ExitStatus = exitCodes.ok
  const program = programOf(version, commandWords, (ending) => {
    status = ending
  })
  try {
    await program.parseAsync([...own], { from: 'user' })
    return status
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    // commander has printed the help, the version or what is wrong with the flags.
    return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage
  }
}

/** The subcommands with their flags. `ended` gets the exit code of the subcommand that is called. */
export function programOf(
  version: string,
  commandWords: readonly string[],
  ended: (status: ExitStatus) => void,
): Command {
  const program = new Command('mandate')
    .description('Leader election on Kafka: run a command while leader, see who leads, force a failover.')
    .version(version)
    .exitOverride()
    .configureOutput({ writeOut: writeOutput, writeErr: (message) => writeError(printableLines(message)) })
    .showHelpAfterError('(for usage, run mandate --help or mandate SUBCOMMAND --help)')
    .addHelpText('after', '\nExample:\n  mandate run orders --brokers localhost:9092 -- node worker.js')

  function add<Flags extends object>(parent: Command, name: string, subcommand: Subcommand<Flags>): Command {
    const command = parent.command(name).description(subcommand.description)
    if (subcommand.summary !== undefined) command.summary(subcommand.summary)
    for (const [operand, help] of Object.entries(subcommand.operands ?? {})) command.argument(operand, help)
    addFlags(command, subcommand.flags)
    return command.addHelpText('after', `\nExample:\n  ${subcommand.example}`).action(async () => {
      // By default a wrong address must fail quickly, so only a typed timeout lengthens the wait for the first response.
      const isTyped = command.getOptionValueSource('timeoutMs') === 'cli'
      const typedTimeout = isTyped ? { typedTimeoutMs: command.getOptionValue('timeoutMs') } : {}
      ended(await subcommand.act(command.args, { ...command.opts<Flags>(), ...typedTimeout }))
    })
  }

  add<RunFlags>(program, 'run', {
    summary: 'run a command while this process leads a role',
    description:
      'Waits for the role, runs the command without a shell, and resigns when it has ended. If the role is lost, the command gets SIGTERM and then SIGKILL. Its environment has MANDATE_ROLE, MANDATE_MEMBER, MANDATE_TERM and MANDATE_TOKEN. To fence a database, use MANDATE_TERM, which increases with each leader; tokens are not ordered. With --cron or --once-per it also has MANDATE_DUE and MANDATE_ATTEMPT.',
    operands: { '<role>': 'the role to lead' },
    flags: runFlags,
    example: 'mandate run nightly-report --wait-ms 0 -- node report.js --all',
    act: async ([role = ''], flags) => (await import('./subcommands/run.js')).run(role, commandWords, flags),
  })
    .usage('[options] ROLE -- COMMAND [ARGUMENT...]')
    .showHelpAfterError('(the command goes after --, as in: mandate run nightly-report -- node report.js --all)')

  add<DescribeFlags>(program, 'describe', {
    summary: 'show who holds roles, and who waits',
    description: 'Shows who holds the named roles, or all of them. Exits with 3 if a named role is not held.',
    operands: { '[role...]': 'roles (default: all)' },
    flags: describeFlags,
    example: 'mandate describe orders -o json',
    act: async (roles, flags) => (await import('./subcommands/describe.js')).describe(roles, flags),
  })

  add<DescribeFlags>(program, 'roles', {
    summary: 'list all roles',
    description: 'Lists every role that has a lease, live or expired, or a waiting member.',
    flags: describeFlags,
    example: 'mandate roles -o ndjson',
    act: async (_, flags) => (await import('./subcommands/describe.js')).describe([], flags),
  })

  add<OutputFlags>(program, 'watch', {
    summary: 'print each change of holder, state or term',
    description: 'Prints the state of the named roles, or of all of them, and then each change.',
    operands: { '[role...]': 'roles (default: all)' },
    flags: { ...clusterFlags, output },
    example: 'mandate watch orders -o ndjson',
    act: async (roles, flags) => (await import('./subcommands/watch.js')).watch(roles, flags),
  })

  add<ReadFlags>(program, 'read', {
    summary: 'print the committed records of a topic',
    description: 'Prints the committed records of a topic, with the role and term that wrote them. Joins no group.',
    operands: { '<topic>': 'the topic to read' },
    flags: readFlags,
    example: 'mandate read commands --from latest --follow',
    act: async ([topic = ''], flags) => (await import('./subcommands/read.js')).read(topic, flags),
  })

  add<ResultFlags>(program, 'check-token', {
    summary: "check whether a token is a role's current one",
    description: "Exits with 0 if the broker says that the token is the role's newest, else with 3.",
    operands: { '<role>': 'the role', '<token>': 'producer id and epoch, such as 4242:7' },
    flags: resultFlags,
    example: 'mandate check-token orders "$MANDATE_TOKEN" && ./ship',
    act: async ([role = '', token = ''], flags) =>
      (await import('./subcommands/check-token.js')).checkToken(role, token, flags),
  })

  add<ClusterFlags>(program, 'forget', {
    summary: 'remove the note (checkpoint) and run history of a role',
    description:
      'Removes the note (checkpoint) and run history of a role that is no longer used. Exits with 4 if a member holds it. To erase an entity, use `mandate fleet forget`.',
    operands: { '<role>': 'the role' },
    flags: clusterFlags,
    example: 'mandate forget nightly-report',
    act: async ([role = ''], flags) => (await import('./subcommands/forget.js')).forget(role, flags),
  })

  add<DeposeFlags>(program, 'depose', {
    summary: "end the term of a role's leader",
    description: "Ends the term of the role's leader: the broker refuses its token at once, and the next member leads.",
    operands: { '<role>': 'the role' },
    flags: { yes: given('do not ask for confirmation'), ...resultFlags },
    example: 'mandate depose orders --yes',
    act: async ([role = ''], flags) => (await import('./subcommands/depose.js')).depose(role, flags),
  })

  const fleet = program
    .command('fleet')
    .summary('inspect and call entities, and operate their fleet')
    .description('Shows and operates a fleet without joining it.')
    .addHelpText('after', '\nExample:\n  mandate fleet show tenants')
  add<ResultFlags>(fleet, 'show', {
    summary: 'show the members, or where an entity is and why',
    description: 'Shows the members, or the owner of an entity. Exits with 3 if no live member serves it.',
    operands: {
      '<fleet>': 'the name of the fleet',
      '[entity]': 'an entity, or /NAME/NUMBER for one partition of a feed() or lead()',
    },
    flags: resultFlags,
    example: 'mandate fleet show tenants acme',
    act: async ([name = '', entity], flags) => (await import('./subcommands/fleet.js')).showFleet(name, entity, flags),
  })
  add<ResultFlags>(fleet, 'list', {
    summary: 'list the fleets, with their members and stuck entities',
    description: 'Lists each fleet that has a member or stored state. Members report their counts every 5 s.',
    flags: resultFlags,
    example: 'mandate fleet list',
    act: async (_, flags) => (await import('./subcommands/fleet-list.js')).listFleets(flags),
  })
  add<StateFlags>(fleet, 'state', {
    summary: 'print the state of an entity or of all, or replace one',
    description:
      'Prints the newest committed state of an entity, and exits with 3 if it has none. Without an entity it prints a line for each stored one, and --timeout-ms limits each wait for Kafka.',
    operands: { '<fleet>': 'the name of the fleet', '[entity]': 'the entity (default: all)' },
    flags: {
      prefix: text('<text>', 'only entities whose names begin with this text'),
      set: text('<file>', 'replace the state with the JSON in this file'),
      digest: text('<digest>', 'with --set: the digest of the state that you have read'),
      dryRun: given('with --set: only show the difference'),
      waitMs: waitForOutcome,
      ...resultFlags,
    },
    example: 'mandate fleet state accounts acme -o json',
    act: async ([name = '', entity], flags) => {
      if ((flags.set ?? flags.digest ?? flags.dryRun) !== undefined)
        return await (await import('./subcommands/fleet-commands.js')).setState(name, entity, flags)
      const { listStates, showState } = await import('./subcommands/fleet-state.js')
      return await (entity === undefined ? listStates(name, flags) : showState(name, entity, flags))
    },
  })
  add<CallFlags>(fleet, 'call', {
    summary: 'call a method or a read of an entity',
    description:
      'Calls an entity of defineEntity, and prints the result. Exits with 1 if the method has thrown, and with 4 if the outcome is unknown.',
    operands: {
      '<fleet>': 'the name of the definition',
      '<entity>': 'the entity',
      '<method>': 'the method or the read',
      '[input]': 'its input, as JSON',
    },
    flags: {
      text: given('pass the input as plain text, not as JSON'),
      id: text('<id>', 'an idempotency key; a second call with it gets the result of the first'),
      secretFile: text('<file>', "a file with the members' secret (default: the secret in $MANDATE_SECRET)"),
      ...resultFlags,
      timeoutMs: timeoutMs(
        15_000,
        'how long to wait for Kafka; if given, it also limits the call, which otherwise waits until its own deadline',
      ),
    },
    example: 'mandate fleet call accounts carol deposit 25',
    act: async (operands, flags) => (await import('./subcommands/fleet-call.js')).callEntity(operands, flags),
  })
  add<ResultFlags>(fleet, 'messages', {
    summary: 'list the pending messages of an entity, or the most overdue of the fleet',
    description:
      'Lists up to 100 pending messages of an entity, the earliest due first. Without an entity it lists the first message of each of the 100 entities that are most overdue. --timeout-ms limits each wait for Kafka.',
    operands: { '<fleet>': 'the name of the fleet', '[entity]': 'the entity (default: the whole fleet)' },
    flags: resultFlags,
    example: 'mandate fleet messages accounts acme',
    act: async ([name = '', entity], flags) =>
      (await import('./subcommands/fleet-messages.js')).listMessages(name, entity, flags),
  })
  add<RetryFlags>(fleet, 'retry', {
    summary: "run an entity's failed or postponed message now",
    description:
      "Asks an entity's owner to run its first message now, whether that has failed or was postponed. A poison message (one that crashed a process) stays blocked.",
    operands: { '<fleet>': 'the name of the fleet', '<entity>': 'the entity' },
    flags: { waitMs: waitForOutcome, ...resultFlags },
    example: 'mandate fleet retry webhooks acme',
    act: async ([name = '', entity = ''], flags) =>
      (await import('./subcommands/fleet-commands.js')).retryEntity(name, entity, flags),
  })
  add<DiscardFlags>(fleet, 'discard', {
    summary: 'delete a pending message, or all that are due',
    description:
      "Asks an entity's owner to delete a message without processing it, and says whether it was discarded or had been processed. The sender's commit is not undone. Exits with 2 if the message is not pending.",
    operands: { '<fleet>': 'the name of the fleet', '<entity>': 'the entity', '[id]': 'the id from fleet messages' },
    flags: {
      all: given('all messages and timers of the entity that are due now'),
      keepTimers: given('with --all, keep the timers, so that those that repeat go on'),
      waitMs: waitForOutcome,
      ...resultFlags,
    },
    example: 'mandate fleet discard accounts acme 7Zk2pQ0aLx9RtB4w',
    act: async ([name = '', entity = '', id], flags) =>
      (await import('./subcommands/fleet-messages.js')).discardMessage(name, entity, id, flags),
  })
  add<ExportFlags>(fleet, 'export', {
    summary: "write a backup of a fleet's stored state to standard output",
    description:
      'Writes all states, idempotency keys, pending messages and timers. Without --live it fails if the fleet is written to meanwhile. --timeout-ms limits each wait for Kafka.',
    operands: { '<fleet>': 'the name of the fleet' },
    flags: {
      live: given('accept writes during the export; the backup is then not a consistent snapshot'),
      ...clusterFlags,
      timeoutMs: timeoutMs(120_000),
    },
    example: 'mandate fleet export accounts > accounts.ndjson',
    act: async ([name = ''], flags) => (await import('./subcommands/fleet-backup.js')).exportBackup(name, flags),
  })
  add<ImportFlags>(fleet, 'import', {
    summary: 'fill a new fleet from a backup on standard input',
    description:
      'Checks the backup, creates the state topic and fills it. The topic must be missing or empty, and the fleet must have no live member. An interrupted import can be run again. --timeout-ms limits each wait for Kafka.',
    operands: { '<fleet>': 'the name of the new fleet' },
    flags: {
      placement: oneOf(['entity', 'partition'], 'what the members of the new fleet own (default: as in the backup)'),
      statePartitions: wholeNumber('<count>', 'partitions of a new state topic (default: as in the backup)'),
      replicationFactor: initFlags.replicationFactor,
      deleteRetentionMs,
      ...resultFlags,
      timeoutMs: timeoutMs(120_000),
    },
    example: 'mandate fleet import accounts-2 --state-partitions 64 < accounts.ndjson',
    act: async ([name = ''], flags) => (await import('./subcommands/fleet-backup.js')).importBackup(name, flags),
  })
  add<ForgetFlags>(fleet, 'forget', {
    summary: 'erase a stored entity',
    description:
      "Asks an entity's owner to delete its state, idempotency keys and named timers, and says whether it did. The request expires after a minute.",
    operands: { '<fleet>': 'the name of the fleet', '<entity>': 'the entity' },
    flags: { messages: given('also delete its pending messages'), waitMs: waitForOutcome, ...resultFlags },
    example: 'mandate fleet forget accounts acme --messages',
    act: async ([name = '', entity = ''], flags) =>
      (await import('./subcommands/fleet-forget.js')).forgetEntity(name, entity, flags),
  })
  add<OutputFlags>(fleet, 'watch', {
    summary: 'print each change of owner, state or term',
    description: 'Prints the state of the named entities, or of all that have an owner, and then each change.',
    operands: { '<fleet>': 'the name of the fleet', '[entity...]': 'entities (default: all)' },
    flags: { ...clusterFlags, output },
    example: 'mandate fleet watch tenants -o ndjson',
    act: async ([name = '', ...entities], flags) =>
      (await import('./subcommands/fleet.js')).watchFleet(name, entities, flags),
  })
  add<DrainFlags>(fleet, 'drain', {
    summary: 'move all entities and other work off a member',
    description: 'Asks a member to hand over its entities and other work, and to take no more until it restarts.',
    operands: { '<fleet>': 'the name of the fleet', '<member>': "the member's id" },
    flags: {
      cancel: given('cancel the drain, or undo the decommission of an id that was not a member'),
      forGood: given('decommission the member id, even a dead one: it cannot join until fleet prune --bars'),
      keepServing: given('let the member keep serving until another can take its work'),
      waitMs: waitUntilDone,
      ...resultFlags,
    },
    example: 'mandate fleet drain tenants pod-2 --keep-serving --wait-ms 60000',
    act: async ([name = '', member = ''], flags) =>
      (await import('./subcommands/fleet-requests.js')).drainMember(name, member, flags),
  })
  add<MoveFlags>(fleet, 'move', {
    summary: 'move an entity to another member',
    description:
      'Asks the owner of an entity to hand it over. In a fleet that is owned by partition, its whole partition moves.',
    operands: {
      '<fleet>': 'the name of the fleet',
      '<entity>': 'the entity, or a partition as /@state/NUMBER',
      '[member]': 'the next owner; omit it to let the fleet choose',
    },
    flags: {
      force: given('move after 5 s even if your code hangs or fails; unsaved state is lost'),
      waitMs: waitUntilDone,
      ...resultFlags,
    },
    example: 'mandate fleet move tenants acme pod-3',
    act: async ([name = '', entity = '', to], flags) =>
      (await import('./subcommands/fleet-requests.js')).moveEntity(name, entity, to, flags),
  })
  add<RequestFlags>(fleet, 'weight', {
    summary: "change a member's share of the work",
    description: 'Asks a member to use another weight until it restarts.',
    operands: { '<fleet>': 'the name of the fleet', '<member>': "the member's id", '<weight>': '0.001 to 1000000' },
    flags: { waitMs: waitUntilDone, ...resultFlags },
    example: 'mandate fleet weight tenants pod-2 0.5',
    act: async ([name = '', member = '', weight = ''], flags) =>
      (await import('./subcommands/fleet-requests.js')).setWeight(name, member, weight, flags),
  })
  add<ResultFlags>(fleet, 'plan', {
    summary: 'show what the members would move to spread the load',
    description: 'Shows what the members would move now to spread the load. It changes nothing.',
    operands: { '<fleet>': 'the name of the fleet' },
    flags: resultFlags,
    example: 'mandate fleet plan tenants',
    act: async ([name = ''], flags) => (await import('./subcommands/fleet.js')).planFleet(name, flags),
  })
  const contains = text('<text>', 'only names that contain this text')
  add<LeftoversFlags>(fleet, 'leftovers', {
    summary: 'list orphaned records of dead members and unowned entities',
    description:
      'Lists dead members, their registrations, unowned entities, notes (checkpoints) and decommissioned ids. It changes nothing.',
    operands: { '<fleet>': 'the name of the fleet' },
    flags: { contains, ...resultFlags },
    example: 'mandate fleet leftovers tenants',
    act: async ([name = ''], flags) => (await import('./subcommands/fleet-leftovers.js')).showLeftovers(name, flags),
  })
  add<PruneFlags>(fleet, 'prune', {
    summary: 'remove the orphaned records that fleet leftovers lists',
    description:
      'Removes what `fleet leftovers` lists. Notes and decommissioned ids stay unless you pass --notes or --bars.',
    operands: { '<fleet>': 'the name of the fleet' },
    flags: {
      contains,
      notes: given('also remove the notes (checkpoints) of unowned entities'),
      bars: given('also let decommissioned ids join again'),
      ...resultFlags,
      timeoutMs: timeoutMs(120_000),
    },
    example: 'mandate fleet prune tenants --notes --contains trial-',
    act: async ([name = ''], flags) => (await import('./subcommands/fleet-leftovers.js')).pruneFleet(name, flags),
  })

  add<InitFlags>(program, 'init', {
    summary: 'create the coordination topic',
    description:
      'Creates the coordination topic if it is missing. If it was deleted, first read docs/operations/runbooks.md#a-deleted-topic.',
    flags: initFlags,
    example: 'mandate init --min-offset 48211',
    act: async (_, flags) => (await import('./subcommands/init.js')).init(flags),
  })

  add<DoctorFlags>(program, 'doctor', {
    summary: 'check the cluster',
    description:
      'Checks the settings of the cluster, and prints each problem with its fix. Exits with 11 for errors or failed --prove tests, 10 for warnings or tests that could not run.',
    flags: {
      prove: given('test fencing on a scratch role and topic, instead of checking settings'),
      scratchPrefix: text('<text>', 'prefix of the scratch role and topic, for prefixed ACLs'),
      scratchTopic: text('<name>', 'an empty topic to use and keep (default: one is created and deleted)'),
      ...resultFlags,
      timeoutMs: timeoutMs(30_000),
    },
    example: 'mandate doctor',
    act: async (_, flags) => (await import('./subcommands/doctor.js')).doctor(flags),
  })

  add<ConsoleFlags>(program, 'console', {
    summary: 'serve a local web page that shows who leads',
    description:
      'Serves a read-only page of all roles, live, and prints its address. It has no authentication, so keep it on the loopback address.',
    flags: consoleFlags,
    example: 'mandate console --port 0',
    act: async (_, flags) => (await import('./subcommands/console.js')).openConsole(flags),
  })

  add<DevBrokerFlags>(program, 'dev-broker', {
    summary: 'run an in-memory Kafka broker for development',
    description:
      "Serves Kafka's protocol on 127.0.0.1 from memory, for development. It persists nothing and has no authentication. Prints KAFKA_BROKERS=... when clients can connect.",
    flags: devBrokerFlags,
    example: 'mandate dev-broker --topic hellos --topic orders:12',
    act: async (_, flags) => (await import('./subcommands/dev-broker.js')).openDevBroker(flags),
  })

  const vectors = add<VectorsFlags>(program, 'vectors', {
    summary: 'print the golden vectors of the format, or compare others with them',
    description: 'Prints the golden vectors of the coordination format. Needs no cluster.',
    flags: {
      fleet: given('print the vectors of the fleet format'),
      notes: given('print the vectors of notes and job runs, as JSON'),
    },
    example: 'mandate vectors > vectors.tsv',
    act: async (_, flags) => (await import('./subcommands/vectors.js')).printVectors(flags),
  })
  add<CheckVectorsFlags>(vectors, 'check', {
    description: 'Lets this library or another implementation recompute the vectors, and prints the differences.',
    operands: {
      '[command...]': 'reads the vectors and prints them recomputed (default: check this library against every set)',
    },
    flags: {
      fleet: given('check the vectors of the fleet format'),
      partial: given('check only the vectors that it prints'),
      timeoutMs: timeoutMs(60_000),
    },
    example: 'mandate vectors check -- ./port-vectors',
    // commander gives --fleet to `vectors`, wherever it stands.
    act: async (port, flags) =>
      (await import('./subcommands/vectors.js')).checkVectors(port, { ...vectors.opts<VectorsFlags>(), ...flags }),
  })
    .usage('[options] [-- COMMAND [ARGUMENT...]]')
    .showHelpAfterError('(the command goes after --, as in: mandate vectors check -- ./port --vectors)')
  add<VerifyVectorsFlags>(vectors, 'verify', {
    description: 'Compares the vectors that another implementation printed with these, and prints the differences.',
    operands: { '<file>': "the other implementation's output; - for standard input" },
    flags: { partial: given('check only the vectors that it printed') },
    example: './port-vectors | mandate vectors verify -',
    act: async ([file = ''], flags) => (await import('./subcommands/vectors.js')).verifyVectors(file, flags),
  })
  return program
}
