/** A program of the benchmark in a process of its own, whose commands another process calls. */
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { Child } from '../../test/support/child.js'

type CommandsOf<Commands> = { readonly [Name in keyof Commands]: (...args: never[]) => unknown }

/** A member needs minutes to receive a million messages. */
export const longestCommandMs = 1_800_000

export class Remote<Commands extends CommandsOf<Commands>> implements AsyncDisposable {
  readonly child: Child

  /** The program gets `setup` as JSON in its first argument, and must call `obey`. */
  constructor(program: string, setup: object) {
    const options = { arguments: [JSON.stringify(setup)], nodeArguments: ['--expose-gc'] }
    this.child = Child.start(`tools/bench/${program}.js`, options)
  }

  async ask<Name extends keyof Commands & string>(
    command: Name,
    ...args: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>> {
    try {
      return (await this.child.ask({ command, args }, longestCommandMs)).value as Awaited<ReturnType<Commands[Name]>>
    } catch (cause) {
      // The message of the cause lists all arguments, which may be 10,000 names.
      throw new Error(`A member did not respond to '${command}'\n${this.child.stderr}`, { cause })
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.child.kill()
  }
}

/** Runs the commands of a `Remote` one at a time, and ends the process with its input. */
export async function obey<Commands extends CommandsOf<Commands>>(commands: Commands): Promise<never> {
  for await (const line of createInterface({ input: process.stdin })) {
    const { id, command, args }: { id: number; command: keyof Commands; args: unknown[] } = JSON.parse(line)
    const value: unknown = await Reflect.apply(commands[command], undefined, args)
    console.log(JSON.stringify({ event: 'answer', id, value }))
  }
  process.exit()
}

/** The bytes of the heap and the buffers after a collection. It needs the `--expose-gc` of a `Remote`. */
export async function memoryInUse(): Promise<number> {
  // Buffers are freed only some time after a collection has found them.
  globalThis.gc?.()
  await delay(100)
  globalThis.gc?.()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}
