/** The ZooKeeper of a cluster before Kafka 4.0: one server, from the jars that Kafka brings. */
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import type { KafkaArtifacts } from './artifacts.js'
import { ServerProcess } from './server-process.js'

const pollMs = 50

export class ZooKeeperProcess extends ServerProcess {
  readonly port: number
  readonly #folder: string

  constructor(port: number, folder: string, artifacts: KafkaArtifacts) {
    super({ name: 'ZooKeeper', folder, artifacts, jvmArguments: ['-Xmx128m'] })
    this.port = port
    this.#folder = folder
  }

  /** Resolves when brokers may start. They find the SCRAM credentials of `users` here. */
  async launch(users: Readonly<Record<string, string>> = {}): Promise<void> {
    this.spawn(['ZooKeeperUnderWatch', this.#folder, `${this.port}`, ...Object.entries(users).flat()])
    await this.#untilEphemeralNodes((paths) => paths.includes('/ready'))
  }

  /** A broker exits at its start if the session of its killed predecessor has not expired yet. */
  async untilUnregistered(brokerId: number): Promise<void> {
    await this.#untilEphemeralNodes((paths) => !paths.includes(`/brokers/ids/${brokerId}`))
  }

  async #untilEphemeralNodes(holds: (paths: readonly string[]) => boolean): Promise<void> {
    await this.watch(async (signal) => {
      for (;;) {
        const socket = connect({ host: '127.0.0.1', port: this.port })
        socket.setTimeout(2_000, () => socket.destroy()).write('dump')
        const dump = await text(socket).catch(() => '')
        if (dump.includes('Connections dump') && holds(dump.split(/\s+/))) return
        await delay(pollMs, undefined, { signal })
      }
    })
  }
}
