/** What the programs of this folder share: their setup, the library under test, the definition, and the commands. */
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Entities from '../../../../src/entities/index.js'
import type * as Core from '../../../../src/index.js'
import { kafkaAt } from '../../../support/kafkajs.js'
import { silentLogger } from '../../../support/logger.js'
import type { Row } from '../rows.js'

export interface Setup {
  /** The URL of the folder that holds the compiled `src`. */
  readonly library: string
  readonly brokers: readonly string[]
  /** Of the fleet, and the stem of its topics. */
  readonly name: string
  readonly row: Row
}

export const setup: Setup = JSON.parse(process.argv[2] ?? '')
export const secret = 'the secret of the stall test'
export const inputTopic: string = `${setup.name}-input`

const { CoordinationClient }: typeof Core = await import(`${setup.library}/index.js`)
const { defineEntity }: typeof Entities = await import(`${setup.library}/entities/index.js`)

export function newClient(): Core.CoordinationClient {
  const topic = `${setup.name}-coordination`
  return new CoordinationClient({ kafka: kafkaAt(setup.brokers), topic, logger: silentLogger })
}

export const client: Core.CoordinationClient = newClient()

interface State {
  text: string
  items?: { id: number }[]
  calls: number
  deliveries: number
  sum: number
}

interface Methods {
  fill(state: State, bytes: number): void
  fillWithObjects(state: State, bytes: number): void
  linger(state: State, until: number): Promise<number>
  call(state: State, input: string): number
  deliver(state: State, input: { index: number; text: string }, turn: Entities.MethodTurn): void
  count(state: State, index: number): void
}

interface Reads {
  tally(state: State): { deliveries: number; sum: number }
}

let hasDelivered = false

export const Thing: Entities.EntityDefinition<State, Methods, Reads> = defineEntity({
  name: setup.name,
  initial: () => ({ text: '', calls: 0, deliveries: 0, sum: 0 }),
  methods: {
    fill(state, bytes: number): void {
      state.text = 'x'.repeat(bytes)
    },
    fillWithObjects(state, bytes: number): void {
      state.items = Array.from({ length: bytes / '{"id":1},'.length }, () => ({ id: 1 }))
    },
    async linger(state, until: number): Promise<number> {
      await sleep(Math.max(0, until - Date.now()))
      return ++state.calls
    },
    call(state, input: string): number {
      state.calls += 1
      return input.length
    },
    /** Its message commits with it, so the tally shows each loss and each repetition. */
    deliver(state, { index, text }: { index: number; text: string }, turn): void {
      if (!hasDelivered) say('delivering')
      hasDelivered = true
      const { stateBytes, deliveries } = setup.row
      if (state.text.length !== stateBytes || text.length !== deliveries?.bodyBytes) say('damaged', { index })
      state.text += text
      state.deliveries += 1
      turn.send(Thing.message('tally').count(index))
    },
    count(state, index: number): void {
      state.deliveries += 1
      state.sum += index
    },
  },
  reads: { tally: ({ deliveries, sum }) => ({ deliveries, sum }) },
})

export function say(event: string, fields: object = {}): void {
  console.log(JSON.stringify({ event, ...fields }))
}

/** Carries out each command `{ do: NAME }` of the test, and responds with its result. */
export function obey(commands: Readonly<Record<string, (argument: never) => unknown>>): void {
  const answer = async (line: string): Promise<void> => {
    const command = JSON.parse(line)
    say('answer', { id: command.id, result: await commands[command.do]?.(command.with as never) })
  }
  createInterface({ input: process.stdin })
    .on('line', (line) => void answer(line))
    .once('close', () => process.exit())
}

/** Says each change of health. Numbers in a problem do not count as a change. */
export function watchHealth(fleet: { health(): { readonly problem?: string | undefined } }): void {
  let last: string | undefined
  setInterval(() => {
    const { problem } = fleet.health()
    const words = problem?.replace(/\d+/g, '')
    if (words !== last) say('health', { problem })
    last = words
  }, 100)
}
