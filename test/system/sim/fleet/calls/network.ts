/** Carries calls between the processes of one seed. It loses and delays requests and responses, and repeats requests. */
import { withSignal } from '../../../../../src/base/linked-signal.js'
import { internalsOf } from '../../../../../src/client/internals.js'
import { endpointOf } from '../../../../../src/entities/owner/endpoint.js'
import type {
  Connection,
  Flight,
  Responder,
  WireRequest,
  WireResponse,
} from '../../../../../src/entities/wire/network.js'
import type { SimulatedProcess } from '../../../../support/simulated-process.js'
import type { FleetWorld, Host } from '../world.js'

interface Listener {
  readonly process: SimulatedProcess
  readonly closing: AbortSignal
  readonly respond: Responder
}

const mishaps = [
  'request lost',
  'request outlives its connection',
  'response lost',
  'response late',
  'response swallowed',
] as const
/** So soon a caller learns that the process at the other end has died. */
const resetMs = 300

const isOpen = ({ process, closing }: Listener): boolean => !process.isDead && !closing.aborted

export class CallNetwork {
  /** While it is above 0, most requests have a mishap. */
  storms = 0
  readonly #world: FleetWorld
  readonly #listeners = new Map<string, Listener>()
  /** Each delivers a request whose connection broke. Only for those does a caller have to expect a duplicate. */
  readonly #duplicates: (() => void)[] = []

  constructor(world: FleetWorld) {
    this.#world = world
  }

  attach({ client, process }: Host): void {
    const internals = internalsOf(client)
    endpointOf(internals, {
      host: 'simulation',
      listen: async (address, respond) => {
        const url = new URL(address)
        if (url.port === '0') url.port = String(1_024 + this.#listeners.size)
        this.#listeners.set(url.origin, { process, respond, closing: internals.closing })
        return url.origin
      },
      send: async ({ url, silence }, request, flight, take) => {
        silence?.throwIfAborted()
        const listener = this.#listeners.get(url.origin)
        if (listener === undefined || !isOpen(listener)) throw new Error('the connection was refused')
        flight.isSent = true
        return await withSignal(this.#exchange(process, url.origin, listener, request, flight, take), silence)
      },
    })
  }

  /** Returns how many there were. */
  deliverDuplicates(): number {
    for (const deliver of this.#duplicates) deliver()
    return this.#duplicates.length
  }

  #exchange(
    caller: SimulatedProcess,
    origin: string,
    listener: Listener,
    request: WireRequest,
    flight: Flight,
    take: Connection['write'] | undefined,
  ): Promise<WireResponse> {
    const held: Uint8Array[] = []
    const connection: Connection = {
      cancel: undefined,
      write(bytes) {
        held.push(bytes)
        if (mishap !== 'response late')
          clock.setTimer(random() * 2, () => caller.enter(() => take?.(Buffer.concat(held.splice(0)))))
      },
    }
    flight.cancel = () => void clock.setTimer(random() * 20, () => listener.process.enter(() => connection.cancel?.()))
    const { clock, random } = this.#world
    const mishap = this.#drawMishap()
    // The process that listens by then gets it.
    const duplicate = (): void => this.#deliver(this.#listeners.get(origin) ?? listener, request)
    return new Promise((resolve, reject) => {
      const end = (withinMs: number, settle: () => void): void => {
        watch.cancel()
        clock.setTimer(random() * withinMs, () => caller.enter(settle))
      }
      const cut = (): void => {
        this.#duplicates.push(duplicate)
        end(random() < 0.7 ? 20 : 1_500, () => reject(new Error('the connection was reset')))
      }
      const check = (): void => {
        if (isOpen(listener)) watch = clock.setTimer(resetMs, check)
        else cut()
      }
      let watch = clock.setTimer(resetMs, check)
      if (mishap === 'request outlives its connection') clock.setTimer(random() ** 2 * 5_000, duplicate)
      if (mishap === 'request outlives its connection' || mishap === 'request lost') return cut()
      this.#deliver(
        listener,
        request,
        (response) => {
          if (mishap === 'response lost') cut()
          else if (mishap === 'response swallowed') watch.cancel()
          else
            end(mishap === 'response late' ? 2_000 : 2, () =>
              resolve({ ...response, body: Buffer.concat([...held.splice(0), response.body]) }),
            )
        },
        connection,
      )
    })
  }

  #deliver(
    listener: Listener,
    request: WireRequest,
    take?: (response: WireResponse) => void,
    connection: Connection = { cancel: undefined, write() {} },
  ): void {
    const { clock, random } = this.#world
    clock.setTimer(random() * 2, () => {
      if (isOpen(listener)) listener.process.enter(() => void listener.respond(request, connection).then(take))
    })
  }

  #drawMishap(): (typeof mishaps)[number] | undefined {
    const { random, counts, isWhole, setting } = this.#world
    if (isWhole || random() >= (this.storms > 0 ? 0.8 : (setting.mishaps ?? 0))) return undefined
    const mishap = mishaps[Math.floor(random() * mishaps.length)]
    counts.note(`wire: ${mishap}`)
    return mishap
  }
}
