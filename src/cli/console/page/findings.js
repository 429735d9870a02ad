/** What the page says of each finding, and what it advises. It changes no element of the page. */
import { commandLine } from './commands.js'

/**
 * @typedef {object} Wording
 * @property {string} title The heading of a list of roles.
 * @property {string} words What the finding says of one role.
 * @property {string} remedy
 * @property {string} [subcommand] What the remedy advises to run. It takes no operand.
 * @property {string} [jobState] The state that the finding gives a role with a live lease.
 * @property {true} [isOfJob] No other finding hides this one.
 * @property {true} [mayBeRetired] A role that nobody will lead again has this finding for good.
 */

/** @type {Readonly<Record<string, Wording>>} */
const wordings = {
  expired: {
    title: 'Lease expired, nobody took over',
    words: 'the lease expired and nobody took over',
    remedy: 'Start the service. If it runs, see in its log why it does not take over.',
    mayBeRetired: true,
  },
  'nobody-leads': {
    title: 'No leader, and standbys unconfirmed',
    words: 'there is no leader, and the standbys may have died',
    remedy: 'Start the service. If it runs, see in its log why it does not take over.',
    mayBeRetired: true,
  },
  superseded: {
    title: 'Holder is fenced',
    words: 'the holder is fenced: the broker has issued a newer token',
    remedy:
      "The next term ends this. If it recurs, find the producer that has the role's name as its transactional.id, and change that id.",
  },
  unreadable: {
    title: 'Lease cannot be read',
    words: 'the lease cannot be read',
    remedy:
      'A running member takes over after one lease. If it recurs, find the other program that writes to the coordination topic, and stop it.',
  },
  'job-overdue': {
    title: 'Run is overdue',
    words: 'a run of the job is overdue, and holds up later runs',
    remedy: "If it hangs, restart the holder's process, and give the job a timeout.",
    isOfJob: true,
    jobState: 'overdue',
  },
  'job-fails': {
    title: 'Job fails',
    words: 'a run of the job has failed, and none has succeeded since',
    remedy: "Its runs say why, and the service's log has the whole error. The next successful run ends this.",
    isOfJob: true,
    jobState: 'failing',
  },
  'job-interrupted': {
    title: 'Job is interrupted again and again',
    words: 'the runs of the job are interrupted again and again',
    remedy: "See in the service's log whether the job crashes its process, or loses the role or Kafka.",
    isOfJob: true,
    jobState: 'failing',
  },
  'job-unled': {
    title: 'Job did not succeed, and nobody leads it now',
    words: 'the last run of the job did not succeed, and nobody leads it now',
    remedy: "The service's log has the cause. The next successful run ends this.",
    isOfJob: true,
    mayBeRetired: true,
  },
  'job-paused': {
    title: 'Job is paused',
    words: 'the job is paused',
    remedy: 'Its due times are skipped until it is resumed.',
    isOfJob: true,
    jobState: 'paused',
  },
  'pause-unconfirmed': {
    title: 'Pause is ordered, but not confirmed',
    words: 'a pause is ordered, but no leader has confirmed it',
    remedy: 'Runs may still begin. A leader confirms between two runs.',
    isOfJob: true,
  },
  'trigger-waits': {
    title: 'Trigger waits',
    words: 'a trigger waits for the leader',
    remedy: 'A leader begins it between two runs. It lapses after 24 hours.',
    isOfJob: true,
  },
  'many-terms': {
    title: 'Leader changes often',
    words: 'the leader changes often',
    remedy: "This is normal for a lock. Otherwise the service's log has the cause.",
  },
  'no-standby': {
    title: 'No standby',
    words: 'there is no standby to take over',
    remedy: 'Start a second replica, unless the work can wait for a restart.',
  },
  'authority-unknown': {
    title: 'Token not confirmed by the broker',
    words: "the broker has not confirmed that the holder's token is the newest",
    remedy: "If this lasts, check the brokers and the console's permissions:",
    subcommand: 'doctor',
  },
  'holder-waits': {
    title: 'Holder and standby share a member id',
    words: "a standby has the holder's member id",
    remedy: 'This is normal after a restart. Otherwise give each process its own member id.',
  },
  'epoch-near-exhaustion': {
    title: 'Producer epoch near its limit',
    words: 'the producer epoch is near its limit of 32767',
    remedy: 'No action is needed: later leaders get a new producer id.',
  },
}

/**
 * @param {string} code
 * @returns {Wording}
 */
export function wordingOf(code) {
  return wordings[code] ?? { title: code, words: code, remedy: '' }
}

/** @typedef {{ readonly advice: string, readonly command?: string | undefined }} Remedy */

/**
 * What to do about roles with this finding.
 * @param {string} code
 * @param {readonly string[]} roles
 * @returns {Remedy}
 */
export function remedyFor(code, roles) {
  const { remedy, subcommand, mayBeRetired } = wordingOf(code)
  if (!mayBeRetired) return { advice: remedy, command: subcommand && commandLine(subcommand) }
  if (roles.length > 1)
    return { advice: `${remedy} If nobody will lead a role again, its page has the command that removes it.` }
  const command = commandLine('forget', roles)
  if (command === undefined) return { advice: remedy }
  return {
    advice: `${remedy} If nobody will lead the role again, remove it with its checkpoint and job runs:`,
    command,
  }
}

/**
 * Nobody takes over the role of a fleet's member: the other members remove it.
 * @type {Remedy}
 */
export const deadMemberRemedy = {
  advice:
    "Live members take over a dead member's work. Start one if there is none, or see in their logs why they fail.",
}
