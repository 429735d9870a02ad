/**
 * Users' programs. They use only names that the manual shows, so they run on any build.
 *
 * Each handles numbered items in steps: it calls the API, writes a result for each item, and rests.
 */
import type { MethodTurn } from '../../../src/entities/index.js'
import type { Shard } from '../../../src/fleet/index.js'
import type { GuardedRecord, Leadership } from '../../../src/index.js'
import type { Build } from './builds.js'
import type { Draw } from './draw.js'
import { ApiError, type Outside } from './outside.js'
import type { Pod } from './world.js'

export interface Context {
  readonly draw: Draw
  readonly build: Build
  readonly outside: Outside
  readonly pod: Pod
}

/** What the manual promises a program for each item. */
export type Promised = 'exactly once' | 'at least once' | 'nothing'

export function promiseOf({ feature, habit, progress, innerCall }: Draw): Promised {
  if (habit === 'logs') return 'nothing'
  // A listener's second write for an event can come behind a later event's checkpoint.
  if (feature === 'listener' && (habit === 'retries' || habit === 'dead-letter')) return 'nothing'
  if (feature === 'worker' || (feature === 'job' && progress === 'database')) return 'at least once'
  // One attempt can commit its inner call, and the next one a dead letter.
  return innerCall && habit === 'dead-letter' ? 'at least once' : 'exactly once'
}

type Write = (ids: readonly number[], topic: 'results' | 'dead-letters') => unknown

/** One step, with the program's habit at an error. Each write stores the step's checkpoint. */
async function step({ draw, build, outside, pod }: Context, ids: readonly number[], write: Write): Promise<void> {
  const { isCoordinationError } = build.mandate
  for (let attempt = 1; ; attempt++) {
    try {
      if (draw.feature !== 'listener') await outside.call(pod, ids)
      return void (await write(ids, 'results'))
    } catch (error) {
      const isRefused = isCoordinationError(error, 'REFUSED')
      if (draw.habit === 'logs') {
        for (const id of error instanceof ApiError ? ids : []) outside.trackDropped(id)
        return
      }
      if (draw.habit === 'dead-letter' && (isRefused || error instanceof ApiError)) {
        return void (await write(ids, 'dead-letters'))
      }
      if (draw.habit === 'skips' && isRefused) {
        const others = ids.filter((id) => !outside.refused.has(id))
        // A `read` loop must commit its batch. Elsewhere the next checkpoint passes a lone bad record.
        const isLone = others.length === 0 && (draw.feature === 'listener' || draw.feature === 'poller')
        return isLone ? undefined : void (await write(others, 'results'))
      }
      const mayRetry = error instanceof ApiError || isCoordinationError(error, 'TRANSACTION_ABORTED')
      if (draw.habit !== 'retries' || !mayRetry || attempt === 3) throw error
      await pod.sleep(1_000 * attempt)
    }
  }
}

function rest({ draw, pod }: Context, signal: AbortSignal): Promise<void> | undefined {
  return draw.restS === 0 ? undefined : pod.sleep(1_000 * draw.restS, draw.signal === 'heeded' ? signal : undefined)
}

/** The options that the draw does not leave at their defaults. */
export function optionsOf<Name extends keyof Draw>(draw: Draw, ...names: Name[]) {
  const entries = names.flatMap((name) => (draw[name] === 'default' ? [] : [[name, draw[name]]]))
  return Object.fromEntries(entries) as { [N in Name]?: Exclude<Draw[N], 'default'> }
}

async function cursorOf(leadership: Leadership): Promise<number> {
  return Number((await leadership.lastNote())?.text ?? 0)
}

/** Handles a page of the source, and returns the cursor behind it. */
async function handlePage(context: Context, leadership: Leadership, ids: readonly number[], hasNote: boolean) {
  const cursor = Math.max(...ids) + 1
  context.outside.trackBegun(context.pod, 0)
  const options = hasNote ? { note: String(cursor) } : {}
  await step(context, ids, (some, topic) => leadership.send(context.outside.recordsOf(some, topic), options))
  leadership.progress()
  return cursor
}

async function readLoop(context: Context, owner: Leadership | Shard, options: object): Promise<void> {
  const { draw, outside, pod } = context
  const given = { groupId: 'group', from: 'earliest' as const, ...optionsOf(draw, 'maxMessages'), ...options }
  outside.trackBegun(pod, 'number' in owner ? owner.number : 0)
  for await (const { messages, offsets } of (owner as Leadership).read('items', given)) {
    const ids = messages.map(({ key }) => Number(String(key)))
    outside.lastWorker = pod
    await step(context, ids, (some, topic) => owner.send(outside.recordsOf(some, topic), { offsets }))
    await rest(context, owner.signal)
  }
}

function lead(context: Context, work: (leadership: Leadership) => Promise<void>): Promise<unknown> {
  return context.pod.client.lead('work', work, optionsOf(context.draw, 'onError', 'progressTimeoutMs'))
}

export const programs: Record<Draw['feature'], (context: Context) => Promise<unknown>> = {
  worker(context) {
    const { outside, pod } = context
    const loop = async (leadership: Leadership) => {
      while (!leadership.signal.aborted) {
        const ids = outside.page(outside.databaseCursor)
        try {
          if (ids.length === 0) await pod.sleep(1_000, leadership.signal)
          else outside.databaseCursor = await handlePage(context, leadership, ids, false)
          await rest(context, leadership.signal)
        } catch {
          await pod.sleep(1_000, leadership.signal)
        }
      }
    }
    let running: Promise<void> | undefined
    return pod.client.lead('work', {
      start(leadership) {
        running = loop(leadership)
      },
      stop: () => running,
    })
  },

  poller: (context) =>
    lead(context, async (leadership) => {
      const { draw, outside, pod } = context
      for (let cursor = await cursorOf(leadership); !leadership.signal.aborted; leadership.progress()) {
        const ids = outside.page(cursor)
        if (ids.length === 0) await pod.sleep(1_000, leadership.signal)
        else cursor = await handlePage(context, leadership, ids, true)
        await rest(context, leadership.signal)
        if (draw.cursor === 'each-poll' && !leadership.signal.aborted) {
          cursor = await cursorOf(leadership)
          while (draw.habit === 'skips' && outside.refused.has(cursor) && outside.reached.has(cursor)) cursor += 1
        }
      }
    }),

  listener: (context) =>
    lead(context, async (leadership) => {
      const ended = new AbortController()
      const signal = AbortSignal.any([leadership.signal, ended.signal])
      for (let cursor = await cursorOf(leadership); !signal.aborted; await context.pod.sleep(250, signal)) {
        for (const id of context.outside.page(cursor, 20)) {
          handlePage(context, leadership, [id], true).catch((error) => ended.abort(error))
          cursor += 1
        }
      }
      ended.signal.throwIfAborted()
    }),

  read: (context) =>
    lead(context, (leadership) => readLoop(context, leadership, optionsOf(context.draw, 'acrossPartitions'))),

  shards(context) {
    const fleet = new context.build.fleet.Fleet({ client: context.pod.client, name: 'fleet' })
    context.pod.reporters.push(fleet)
    return fleet.lead('items', context.draw.partitions, (shard) => readLoop(context, shard, {}))
  },

  job(context) {
    const { draw, outside, pod } = context
    const run = async (leadership: Leadership) => {
      if (draw.progress === 'offsets') return readLoop(context, leadership, { until: 'end' })
      const hasNote = draw.progress === 'note'
      let cursor = hasNote ? await cursorOf(leadership) : outside.databaseCursor
      for (let ids = outside.page(cursor); ids.length > 0; ids = outside.page(cursor)) {
        if (draw.signal === 'heeded' && leadership.signal.aborted) return
        cursor = await handlePage(context, leadership, ids, hasNote)
        await rest(context, leadership.signal)
      }
      outside.databaseCursor = cursor
    }
    const cron = draw.load === 'backlog' ? '0 3 * * *' : '* * * * *'
    return pod.client.schedule('work', cron, run, optionsOf(draw, 'onError', 'progressTimeoutMs'))
  },

  async entities(context) {
    const { draw, build, outside, pod } = context
    const common = { partitions: draw.partitions, initial: () => ({ count: 0 }) }
    const send = (turn: MethodTurn, records: readonly GuardedRecord[]) => {
      for (const record of records) turn.send(record)
    }
    const Ledger = build.entities.defineEntity({
      ...common,
      name: 'ledgers',
      methods: {
        book(state, ids: readonly number[], turn) {
          send(turn, outside.recordsOf(ids, 'results'))
          state.count += 1
        },
      },
    })
    const Account = build.entities.defineEntity({
      ...common,
      ...optionsOf(draw, 'concurrency'),
      name: 'accounts',
      methods: {
        async handle(state, id: number, turn) {
          outside.trackBegun(pod, Number(turn.name))
          await step(context, [id], (ids, topic) =>
            draw.innerCall && topic === 'results'
              ? turn.of(Ledger).get(turn.name).book(ids)
              : send(turn, outside.recordsOf(ids, topic)),
          )
          state.count += 1
        },
      },
    })
    if (draw.innerCall) pod.reporters.push((await Ledger.serve({ client: pod.client })).fleet)
    const accounts = await Account.serve({ client: pod.client })
    pod.reporters.push(accounts.fleet)
    const toMessage = ({ key }: { key: Buffer | null }) => {
      const id = Number(String(key))
      return Account.message(String(id % outside.work.lanes)).handle(id)
    }
    return accounts.feed('items', toMessage, { from: 'earliest' })
  },
}
