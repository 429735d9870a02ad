/**
 * A `ServingCluster` that responds by script and keeps what it was asked: what the wire is tested against, so that nothing of a
 * cluster's behaviour can hide a fault of the wire.
 */
import type { Node } from '../../../src/kafka/requests/api-table.js'
import type { ServedName, ServedOutcome, ServedRequest, ServingCluster } from '../../../src/testing/memory/served.js'

/** A request as it arrived. */
export interface Asked {
  readonly nodeId: number
  readonly request: ServedRequest
  readonly version: number
  readonly clientId: string | null
}

export type Script = (asked: Asked) => ServedOutcome | Promise<ServedOutcome>

export class ScriptedServing implements ServingCluster {
  readonly nodes: readonly Node[]
  readonly asked: Asked[] = []
  readonly #script: Script
  readonly #down = new Set<number>()
  readonly #listeners = new Set<(nodeId: number, isUp: boolean) => void>()
  readonly #waiting = new Set<() => void>()

  constructor(script: Script, brokers = 1) {
    this.#script = script
    this.nodes = Array.from({ length: brokers }, (_, index) => ({ id: index + 1, host: 'nowhere.invalid', port: 1 }))
  }

  accepts(nodeId: number): boolean {
    return !this.#down.has(nodeId)
  }

  onBrokers(listener: (nodeId: number, isUp: boolean) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  get listenerCount(): number {
    return this.#listeners.size
  }

  goDown(nodeId: number): void {
    this.#down.add(nodeId)
    for (const listener of this.#listeners) listener(nodeId, false)
  }

  comeBack(nodeId: number): void {
    this.#down.delete(nodeId)
    for (const listener of this.#listeners) listener(nodeId, true)
  }

  async serve<A extends ServedName>(
    nodeId: number,
    request: ServedRequest<A>,
    context: { readonly version: number; readonly clientId: string | null },
  ): Promise<ServedOutcome<A>> {
    const asked: Asked = { nodeId, request: request as ServedRequest, ...context }
    this.asked.push(asked)
    for (const notice of this.#waiting) notice()
    return (await this.#script(asked)) as ServedOutcome<A>
  }

  /** Resolves when so many requests have arrived. */
  async arrived(count: number): Promise<void> {
    while (this.asked.length < count) {
      await new Promise<void>((resolve) => {
        const notice = (): void => {
          this.#waiting.delete(notice)
          resolve()
        }
        this.#waiting.add(notice)
      })
    }
  }
}

/** The outcome of a response. The script's author vouches that it is one of the API's. */
export function respond(response: object): ServedOutcome {
  return { kind: 'response', response: response as Extract<ServedOutcome, { kind: 'response' }>['response'] }
}
