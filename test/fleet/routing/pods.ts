/** Members with HTTP servers in processes of their own, for the suites on Kafka and the benchmark. */
import { request } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { Child } from '../../support/child.js'

export interface PodTask {
  readonly brokers: readonly string[]
  readonly name: string
  readonly memberId: string
  readonly leaseMs: number
  /** The pod is at full load with so many tenants, and takes each vacant one for which it is asked. */
  readonly capacity?: number
}

export interface PodProcess {
  readonly memberId: string
  readonly address: string
  readonly child: Child
}

export async function startPod(task: PodTask): Promise<PodProcess> {
  const child = Child.start('test/fleet/programs/http-pod.js', { arguments: [JSON.stringify(task)] })
  return { memberId: task.memberId, address: String((await child.next('listening')).address), child }
}

/** The body of a good response is the owner's name. */
export function ask(
  address: string,
  entity: string,
  method = 'GET',
  body?: string,
): Promise<{ readonly status: number | undefined; readonly body: string }> {
  return new Promise((resolve, reject) => {
    const outgoing = request(`${address}/${encodeURIComponent(entity)}`, { method }, (response) => {
      const chunks: Buffer[] = []
      response.on('data', (chunk) => chunks.push(chunk)).on('error', reject)
      response.on('end', () => resolve({ status: response.statusCode, body: chunks.join('') }))
    })
    outgoing.on('error', reject).end(body)
  })
}

/** Asks four times a second until the owner responds, for two minutes at most. */
export async function ownerOf(address: string, entity: string): Promise<string> {
  for (let attempt = 0; ; attempt++) {
    const { status, body } = await ask(address, entity)
    if (status === 200) return body
    if (attempt === 480) throw new Error(`'${entity}' still gives ${status}: ${body}`)
    await delay(250)
  }
}
