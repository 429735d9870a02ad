/** What a seed draws: a user's program, its load, and what disturbs it. */
import murmurhash from 'murmurhash'

/** The time of a handler for some items. `work.ts` explains the numbers. */
const costs = [
  ...(['fixed:50', 'fixed:1000', 'fixed:10000', 'each:2', 'each:20', 'each:200', 'each:3000'] as const),
  ...(['keys:8:1000', 'keys:100:100', 'parallel:300', 'parallel:3000', 'pool:20:2000', 'pool:50:100'] as const),
  ...(['spiky:3:300', 'spiky:20:2000'] as const),
] as const

const troubles = [
  ...(['deploy:oldest-first', 'deploy:oldest-first', 'deploy:newest-first', 'kill', 'kill'] as const),
  ...(['freeze:8', 'freeze:45', 'outage:8', 'outage:45', 'outage:45', 'silence:8', 'silence:45'] as const),
  ...(['api:flaky', 'api:down', 'upstream-dies'] as const),
  ...(['refused:large', 'refused:keyless', 'refused:future', 'refused:topic'] as const),
] as const

const times = <const T>(count: number, choice: T): T[] => Array(count).fill(choice)

/** A choice that stands twice is twice as likely. */
const dimensions = {
  feature: [
    'worker',
    'poller',
    'poller',
    'listener',
    ...times(3, 'read'),
    ...times(3, 'shards'),
    ...times(2, 'job'),
    ...times(2, 'entities'),
  ],
  cost: ['none', 'none', ...costs],
  /** Added to `cost`. */
  secondCost: [...times(30, 'none'), ...costs],
  /** The pause after each step. */
  restS: [...times(6, 0), 1, 15, 90],
  /** Whether a rest, or a job's run, ends when its signal aborts. */
  signal: ['heeded', 'ignored'],
  habit: ['throws', 'throws', 'retries', 'dead-letter', 'skips', 'logs'],
  load: ['backlog', 'backlog', 'steady', 'bursts'],
  /** For how long the load would keep an ideal program busy. */
  minutes: [1, 1, 1, 3, 3],
  replicas: [1, 1, 2, 2, 2, 3, 3, 3, 4, 5, 6, 7],
  shutdown: ['graceful', 'graceful', 'none'],
  roundTripMs: [1, 5, 20],
  leaseMs: [...times(4, 'default'), 10_000],
  partitions: [1, 1, 1, 2, 2, 4, 4, 4, 12, 36],
  /** Also the size of a page, where the source is no topic. */
  maxMessages: [...times(4, 'default'), 1, 100],
  acrossPartitions: [false, true],
  onError: ['default', 'retry', 'retry'],
  progressTimeoutMs: [...times(4, 'default'), 120_000],
  /** When a poller reads its checkpoint. */
  cursor: ['at-start', 'each-poll'],
  /** Where a job keeps its progress. */
  progress: ['note', 'offsets', 'database'],
  concurrency: ['default', 4, 32],
  innerCall: [false, true],
  trouble: troubles,
  secondTrouble: [...times(15, 'none'), ...troubles],
  /** The pause after each replica of a deploy. */
  paceS: [3, 15, 40],
} as const

type Dimension = keyof typeof dimensions
export type Draw = { readonly seed: number } & { readonly [D in Dimension]: (typeof dimensions)[D][number] }
/** The choices that are left of some dimensions. */
export type Filter = { readonly [D in Dimension]?: readonly Draw[D][] }

/** The features that use a dimension, unless all do. For the others it has its first choice. */
const users: { readonly [D in Dimension]?: readonly Draw['feature'][] } = {
  cost: ['worker', 'poller', 'read', 'shards', 'job', 'entities'],
  secondCost: ['worker', 'poller', 'read', 'shards', 'job', 'entities'],
  restS: ['worker', 'poller', 'read', 'shards', 'job'],
  signal: ['worker', 'poller', 'read', 'shards', 'job'],
  partitions: ['read', 'shards', 'entities'],
  maxMessages: ['worker', 'poller', 'read', 'shards', 'job'],
  acrossPartitions: ['read'],
  onError: ['poller', 'listener', 'read', 'job'],
  progressTimeoutMs: ['poller', 'read', 'job'],
  cursor: ['poller'],
  progress: ['job'],
  concurrency: ['entities'],
  innerCall: ['entities'],
}

const names = Object.keys(dimensions) as Dimension[]

/** A number from 0 to below 1. It depends on no other draw, so seeds keep their meaning when a dimension is added. */
export function luckOf(seed: number, subject: string): number {
  return murmurhash.v3(subject, seed) / 2 ** 32
}

export function drawOf(seed: number, filter: Filter = {}): Draw {
  const pick = (name: Dimension) => {
    const choices = filter[name] ?? dimensions[name]
    return choices[Math.floor(luckOf(seed, name) * choices.length)]
  }
  const feature = pick('feature') as Draw['feature']
  const entries = names.map((name) => [name, uses(feature, name) ? pick(name) : dimensions[name][0]])
  return { seed, ...Object.fromEntries(entries) }
}

/** Parses `feature=read/shards,trouble=outage`. A word also selects the choices that begin with it and a colon. */
export function parseFilter(text: string): Filter {
  const entries = text
    .split(',')
    .filter(Boolean)
    .map((part) => {
      const [name = '', words = ''] = part.split('=')
      if (!Object.hasOwn(dimensions, name))
        throw new Error(`'${name}' is no dimension; give one of ${names.join(', ')}`)
      const all: readonly unknown[] = dimensions[name as Dimension]
      const choices = words.split('/').flatMap((word) => {
        const matching = all.filter((choice) => `${choice}:`.startsWith(`${word}:`))
        if (matching.length > 0) return matching
        throw new Error(`The dimension ${name} has no choice '${word}'; give one of ${[...new Set(all)].join(', ')}`)
      })
      return [name, choices]
    })
  return Object.fromEntries(entries)
}

/** The draw in the form of a filter, so that its reader can vary one dimension. */
export function filterTextOf(draw: Draw): string {
  return names.flatMap((name) => (uses(draw.feature, name) ? `${name}=${draw[name]}` : [])).join(',')
}

/** The draw's troubles of one kind, such as `deploy`. */
export function troublesOf(draw: Draw, kind: string): string[] {
  return [draw.trouble, draw.secondTrouble].filter((trouble) => trouble.split(':')[0] === kind)
}

export function readsTopic({ feature, progress }: Draw): boolean {
  return feature === 'read' || feature === 'shards' || (feature === 'job' && progress === 'offsets')
}

function uses(feature: Draw['feature'], name: Dimension): boolean {
  return users[name]?.includes(feature) ?? true
}
