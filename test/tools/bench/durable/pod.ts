/** Starts `member.ts`, and calls its commands. */
import { Child } from '../../../support/child.js'
import type { DurableStage } from './accounts.js'
import type { Commands, MemberKind } from './member.js'

export class Pod implements AsyncDisposable {
  readonly child: Child

  /** The member has not joined yet. */
  constructor(stage: DurableStage, kind: MemberKind = 'durable') {
    const options = { arguments: [JSON.stringify({ stage, kind })], nodeArguments: ['--expose-gc'] }
    this.child = Child.start('test/tools/bench/durable/member.js', options)
  }

  async ask<Name extends keyof Commands>(
    command: Name,
    ...args: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>> {
    try {
      return (await this.child.ask({ command, args })).value as Awaited<ReturnType<Commands[Name]>>
    } catch (cause) {
      // The message of the cause lists all arguments, which may be 10,000 names.
      throw new Error(`A member did not answer '${command}'\n${this.child.stderr}`, { cause })
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.child.kill()
  }
}
