/** Ways to type a definition that must compile. The type check is the judge, and the tests run what it accepts. */
import { expect, expectTypeOf, test } from 'vitest'
import {
  type Checked,
  defineEntity,
  type EntityOptions,
  type FailedMethod,
  type MethodTurn,
} from '../../src/entities/index.js'

interface Delivery {
  url: string
  tries?: number
}
interface Log {
  lines: string[]
}

const initial = (): Log => ({ lines: [] })
const methods = {
  deliver: (state: Log, delivery: Delivery) => state.lines.push(delivery.url),
  trim: (state: Log, length: number) => void state.lines.splice(length),
}

test('a generic wrapper passes options on, and its result keeps the types of the methods', () => {
  function named<State, M, R>(name: string, options: Omit<EntityOptions<State, M, R>, 'name'>) {
    return defineEntity({ ...options, name })
  }
  function prefixed<State, M, R, Body>(options: EntityOptions<State, M, R, Body>) {
    return defineEntity({ ...options, name: `test-${options.name}` })
  }
  function unchanged<State, M, R>(options: EntityOptions<State, M, R>) {
    return defineEntity(options)
  }
  function explicit<State, M, R>(options: EntityOptions<State, M, R>) {
    return defineEntity<State, M, R>(options)
  }
  function retried<State, M, R>(options: EntityOptions<State, M, R>) {
    return defineEntity({ ...options, retry: { pausesMs: [1], giveUp: (_state, failed) => void failed.method.length } })
  }
  const options = { name: 'logs', initial, methods }
  const definitions = [
    named('logs', { initial, methods }),
    prefixed(options),
    unchanged(options),
    explicit(options),
    retried(options),
  ] as const
  expectTypeOf<Parameters<(typeof definitions)[number]['timer']['trim']>>().toEqualTypeOf<[input: number]>()
  expect(definitions.map(({ name }) => name)).toEqual(['logs', 'test-logs', 'logs', 'logs', 'logs'])
})

test('methods may be checked before they are given', () => {
  const checked: Checked<typeof methods, Log, MethodTurn> = methods
  const Logs = defineEntity({ name: 'logs', initial, methods: checked })
  expect(Logs.timer.trim(1)).toEqual({ $mandate: { method: 'trim', input: 1 } })
})

test('a wrapper that passes all six type parameters on still narrows', () => {
  function wrapped<State, M, R, Known>(options: EntityOptions<State, M, R, never, [], Known>) {
    return defineEntity({ ...options })
  }
  const Logs = wrapped({
    name: 'logs',
    initial,
    methods,
    retry: {
      pausesMs: [],
      giveUp(_state, failed) {
        if (failed.method === 'trim') expectTypeOf(failed.input).toEqualTypeOf<number>()
      },
    },
  })
  expect(Logs.name).toBe('logs')
})

test('giveUp narrows the input, and can check that it has handled each method', () => {
  const Logs = defineEntity({
    name: 'logs',
    initial,
    methods: {
      ...methods,
      note(state, input: unknown, turn) {
        expectTypeOf(turn).toEqualTypeOf<MethodTurn>()
        state.lines.push(String(input))
      },
      add: (state, lines: string[]) => state.lines.push(...lines),
    },
    retry: {
      pausesMs: [],
      giveUp(state, failed) {
        expectTypeOf(failed.method).toEqualTypeOf<'deliver' | 'trim' | 'note' | 'add'>()
        switch (failed.method) {
          case 'deliver':
            expectTypeOf(failed.input).toEqualTypeOf<Delivery>()
            state.lines.push(failed.input.url)
            break
          case 'trim':
            expectTypeOf(failed.input).toEqualTypeOf<number>()
            break
          case 'note':
            expectTypeOf(failed.input).toBeUnknown()
            break
          case 'add':
            expectTypeOf(failed.input).toEqualTypeOf<string[]>()
            break
          default:
            expectTypeOf(failed).toBeNever()
        }
      },
    },
  })
  expect(Logs.name).toBe('logs')
})

test('a giveUp that takes a FailedMethod may name a retired method, cast any input, and read the name by default', () => {
  const Logs = defineEntity({
    name: 'logs',
    initial,
    methods,
    retry: {
      pausesMs: [],
      giveUp(state, failed: FailedMethod) {
        switch (failed.method) {
          case 'deliver':
          case 'trim':
          case 'retired':
            state.lines.push(...Object.keys(failed.input as Record<string, unknown>))
            break
          default:
            state.lines.push(failed.method)
        }
      },
    },
  })
  expect(Logs.name).toBe('logs')
})
