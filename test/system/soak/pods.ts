/** The pods of a soak, and the sum of what they have said. */
import { appendFileSync } from 'node:fs'
import { Child } from '../../support/child.js'
import { gaugedNode } from '../leaks/holding.js'
import type { Sample } from './judge.js'
import { type Kind, kinds, type PodEvent, type Task } from './workload.js'

interface Pod {
  readonly number: number
  readonly child: Child
  /** How many of its events were counted. */
  counted: number
  stores: readonly string[]
  isEnding: boolean
}

/** `close` may take 15 s for the fleets and 10 s for the roles. */
const closingMs = 60_000
const passingPods = 1
/** A pod that lives for seconds would spend more on optimised code than it saves. */
const shortLivedNode = ['--no-opt', '--single-threaded']

export class Pods implements AsyncDisposable {
  readonly faults: string[] = []
  /** How often each warning or failure came, with its numbers left out. */
  readonly complaints: Map<string, number> = new Map()
  readonly #brokers: string[]
  readonly #logFile: string
  /** Oldest first. The first one is never replaced. */
  readonly #pods: Pod[] = []
  #started = 0
  #work = noWork()

  constructor(brokers: readonly string[], logFile: string) {
    this.#brokers = [...brokers]
    this.#logFile = logFile
  }

  /** Resolves when the new pod works. */
  async start(): Promise<Sample['start']> {
    const task: Task = { brokers: this.#brokers, number: this.#started++ }
    const nodeArguments = task.number === 0 ? gaugedNode : shortLivedNode
    const child = Child.start('test/system/soak/programs/pod.js', { arguments: [JSON.stringify(task)], nodeArguments })
    const pod: Pod = { number: task.number, child, counted: 0, stores: [], isEnding: false }
    this.#pods.push(pod)
    void child.ended.then(({ code, signal }) => {
      if (!pod.isEnding) this.#fault(pod, `ended by itself with ${signal ?? code}: ${child.stderr}`)
    })
    const { ms, bytes, loadMs } = await child.next('started')
    return { ms: Math.round(Number(ms)), bytes: Number(bytes), loadMs: Math.round(Number(loadMs)) }
  }

  /** Ends the oldest passing pod if there are too many: by SIGTERM and SIGKILL in turn. */
  async endSurplus(): Promise<void> {
    const [lasting, oldest] = this.#pods
    if (oldest === undefined || this.#pods.length <= 1 + passingPods) return
    await this.#end(oldest, oldest.number % 2 === 0 ? 'SIGKILL' : 'SIGTERM')
    lasting?.child.send({ abandon: oldest.stores })
  }

  async endAll(): Promise<void> {
    await Promise.all([...this.#pods].map((pod) => this.#end(pod, 'SIGTERM')))
  }

  async sample(): Promise<Pick<Sample, 'holding' | 'isHealthy' | 'work'>> {
    const [lasting] = this.#pods
    if (lasting === undefined) throw new Error('No pod runs')
    const { holding, problem } = await lasting.child.ask({})
    if (problem !== undefined) this.#complain(lasting, `health: ${problem}`)
    for (const pod of this.#pods) this.#count(pod)
    const work = this.#work
    this.#work = noWork()
    return { holding: holding as Sample['holding'], isHealthy: problem === undefined, work }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#pods].map((pod) => this.#end(pod, 'SIGKILL')))
  }

  async #end(pod: Pod, by: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    pod.isEnding = true
    const enforce = setTimeout(() => void pod.child.kill(), closingMs)
    const { code, signal } = await pod.child.kill(by)
    clearTimeout(enforce)
    if (by === 'SIGTERM' && code !== 0) this.#fault(pod, `ended with ${signal ?? code} at SIGTERM: ${pod.child.stderr}`)
    this.#count(pod)
    this.#pods.splice(this.#pods.indexOf(pod), 1)
  }

  #count(pod: Pod): void {
    for (const said of pod.child.events.slice(pod.counted) as PodEvent[]) {
      if (said.event === 'done' || said.event === 'failed') this.#work[said.kind][said.event] += 1
      if (said.event === 'failed') this.#complain(pod, `${said.kind}: ${said.message}`)
      if (said.event === 'warned') this.#complain(pod, `logged: ${said.message}`)
      if (said.event === 'fault') this.#fault(pod, said.message)
      if (said.event === 'stores') pod.stores = said.names
    }
    pod.counted = pod.child.events.length
  }

  #complain(pod: Pod, message: string): void {
    const general = message.replaceAll(/\d+/g, 'N')
    this.complaints.set(general, (this.complaints.get(general) ?? 0) + 1)
    this.#log(pod, message)
  }

  #fault(pod: Pod, message: string): void {
    this.faults.push(`pod ${pod.number}: ${message}`)
    this.#log(pod, `FAULT ${message}`)
  }

  #log({ number }: Pod, message: string): void {
    appendFileSync(this.#logFile, `${process.uptime().toFixed(0)} s, pod ${number}: ${message}\n`)
  }
}

function noWork(): Record<Kind, { done: number; failed: number }> {
  return Object.fromEntries(kinds.map((kind) => [kind, { done: 0, failed: 0 }])) as ReturnType<typeof noWork>
}
