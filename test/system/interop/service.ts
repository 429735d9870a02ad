/** Drives `programs/service.ts` as a process, on the current build or on that of a release. */

import { cpSync, renameSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { expect, type TestContext } from 'vitest'
import { Child } from '../../support/child.js'
import { withoutLostRoles } from '../../support/lost-roles.js'
import { projectPath } from '../../support/project-root.js'
import { buildOlder, olderPath, type Release } from './older-build.js'
import type { ServiceSetup, Targets } from './programs/service.js'

export type Build = Release | 'current'

const serviceProgram = 'test/system/interop/programs/service.js'
export const pathIn = (build: Build, path: string): string => (build === 'current' ? path : olderPath(build, path))

/** Builds the release, and puts today's program beside it, where its imports lead to the release. */
export async function prepareServices(release: Release, program: string = serviceProgram): Promise<void> {
  await buildOlder(release)
  const target = projectPath('build', pathIn(release, program))
  // Another suite may be starting the program just now.
  cpSync(projectPath('build', program), `${target}.${process.pid}`)
  renameSync(`${target}.${process.pid}`, target)
}

/** Resolves when the process says that it has loaded the library of that build. */
export async function expectLibrary(child: Child, build: Build): Promise<void> {
  const { library } = await child.next('ready')
  expect(library).toBe(pathToFileURL(projectPath('build', pathIn(build, 'src/index.js'))).href)
}

type ArgumentsOf<Method> = Method extends (...given: infer Given) => unknown ? Given : never

export class Service {
  readonly child: Child
  readonly memberId: string

  private constructor(build: Build, setup: ServiceSetup) {
    this.child = Child.start(pathIn(build, serviceProgram), { arguments: [JSON.stringify(setup)] })
    this.memberId = setup.memberId
  }

  /** Resolves when the process has loaded the library of that build. It is killed at the end of the test. */
  static async start(build: Build, setup: ServiceSetup, { onTestFinished }: TestContext): Promise<Service> {
    const service = new Service(build, setup)
    onTestFinished(async () => void (await service.child.kill()))
    await expectLibrary(service.child, build)
    return service
  }

  /** Calls a method in the process. Resolves with its result as JSON, and rejects with the fields of its error. */
  async call<Target extends keyof Targets, Method extends keyof Targets[Target] & string>(
    target: Target,
    method: Method,
    ...given: ArgumentsOf<Targets[Target][Method]>
  ): Promise<unknown> {
    const { value, error } = await this.child.ask({ target, method, given })
    if (error !== undefined) throw Object.assign(new Error(), error)
    return value
  }

  /** Lets it end by itself, which it must do cleanly. */
  async end(): Promise<void> {
    this.child.endInput()
    expect({ ...(await this.child.ended), stderr: withoutLostRoles(this.child.stderr) }).toEqual({
      code: 0,
      signal: null,
      stderr: '',
    })
  }
}
