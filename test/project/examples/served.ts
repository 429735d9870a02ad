/** Starts an example that only serves entities, and connects to them. */
import { onTestFinished } from 'vitest'
import { connect, type Entities, type EntityDefinition } from '../../../src/entities/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { Program } from '../../support/program.js'

export interface Served<M> extends Entities<unknown, M, object> {
  readonly program: Program
}

/** Each start has the same member id, so it does not wait for the lease of a killed process. */
export async function startServing<M>(
  path: string,
  brokers: readonly string[],
  variables: Readonly<Record<string, string>>,
): Promise<Served<M>> {
  const program = new Program(path, brokers, [], { POD_NAME: 'a', ...variables })
  const client = new CoordinationClient({ kafka: { brokers: brokers.join() } })
  const closed = program.ended.then(() => client.close())
  onTestFinished(() => program.end().then(() => closed))
  const [, name = ''] = await program.line(/^Serving (\w+)$/)
  return { ...connect<EntityDefinition<unknown, M, object>>({ client, name }), program }
}
