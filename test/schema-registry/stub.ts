/** A registry for one test that responds to the look-ups of Confluent's API, or fails as the test wants. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { onTestFinished } from 'vitest'
import { SchemaRegistry, type SchemaRegistryOptions } from '../../src/schema-registry/index.js'
import { ManualClock } from '../../src/testing/clock.js'

export type Fault = (response: ServerResponse) => unknown

interface Reply {
  readonly id: number
  readonly guid?: string
  readonly deleted?: boolean
  /** A Protobuf schema as a descriptor, for clients that ask for that format. */
  readonly serialized?: string
}

const contextOf = (subject: string | null): string => /^:[^:]+:/.exec(subject ?? '')?.[0] ?? ''

export class StubRegistry {
  readonly requests: IncomingMessage[] = []
  /** Responds in place of the registry while it is set. */
  fault: Fault | undefined
  url = ''
  readonly #schemas: { readonly subject: string; readonly response: Reply }[] = []
  readonly #server = createServer((request, response) => {
    this.requests.push(request)
    // A kept socket could time out just as it is used again, and a client whose clock stands still never retries.
    response.setHeader('connection', 'close')
    if (this.fault === undefined) this.#respond(request, response)
    else this.fault(response)
  })

  static async start(): Promise<StubRegistry> {
    const stub = new StubRegistry()
    await once(stub.#server.listen(0, '127.0.0.1'), 'listening')
    stub.url = `http://127.0.0.1:${(stub.#server.address() as AddressInfo).port}`
    onTestFinished(() => stub.#server.close().closeAllConnections())
    return stub
  }

  /** By default its clock stands still, so a slow machine reaches no deadline. */
  client(options: Partial<SchemaRegistryOptions> = {}): SchemaRegistry {
    return new SchemaRegistry({ url: this.url, runtime: new ManualClock(), ...options })
  }

  /** Ids count from 1 in each context. `more` are further fields of the response. */
  register(
    subject: string,
    schema: unknown,
    schemaType?: string,
    references?: readonly object[],
    more: object = {},
  ): void {
    const id = this.#inContextOf(subject).length + 1
    const response = { id, schema: JSON.stringify(schema), schemaType, references, ...more }
    this.#schemas.push({ subject, response })
  }

  #inContextOf(given: string | null): readonly { readonly response: Reply }[] {
    return this.#schemas.filter(({ subject }) => contextOf(subject) === contextOf(given))
  }

  #respond({ url = '' }: IncomingMessage, response: ServerResponse): void {
    const { pathname, searchParams } = new URL(url, this.url)
    const [, route, name, id, version] = pathname.split('/').map(decodeURIComponent)
    const versions = this.#schemas.filter(({ subject }) => subject === name)
    const index = version === 'latest' ? -1 : Number(version) - 1
    const ofSubject =
      versions.at(index)?.response.deleted && searchParams.get('deleted') !== 'true' ? undefined : versions.at(index)
    const ofId =
      name === 'guids'
        ? this.#schemas.find(({ response }) => response.guid === id)
        : this.#inContextOf(searchParams.get('subject'))[Number(id) - 1]
    const found = route === 'schemas' ? ofId : ofSubject
    const format = searchParams.get('format') === 'serialized' && { schema: found?.response.serialized }
    const body = found ? { ...found.response, ...format } : { message: 'Not found' }
    response.writeHead(found === undefined ? 404 : 200).end(JSON.stringify(body))
  }
}
