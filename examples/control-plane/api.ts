// `POST /commands`. It is the same on the leader and on a standby.
import type { IncomingMessage } from 'node:http'
import type { Logger } from 'pino'
import { parseCommand } from './command.js'
import type { Intake } from './intake.js'

export interface Api {
  readonly intake: Intake
  readonly devices: readonly string[]
  readonly logger: Logger
}

export interface Reply {
  readonly status: number
  readonly text: string
}

const maxBodyBytes = 16 * 1024

export async function postCommand(api: Api, request: IncomingMessage): Promise<Reply> {
  const body = await readBody(request)
  if (body === undefined) return { status: 413, text: `The body may have at most ${maxBodyBytes} bytes` }
  return await takeCommand(api, body)
}

export async function takeCommand({ intake, devices, logger }: Api, body: Uint8Array): Promise<Reply> {
  const command = parseCommand(body, devices)
  if (typeof command === 'string') return { status: 400, text: command }
  try {
    await intake.store(command)
    return { status: 202, text: 'Accepted' }
  } catch (error) {
    logger.warn({ id: command.id, error: String(error) }, 'Kafka has not confirmed a command')
    return { status: 503, text: 'Kafka has not confirmed the command, but may have stored it. Retry with the same id' }
  }
}

/** Undefined if the body is too large. */
async function readBody(request: IncomingMessage): Promise<Buffer | undefined> {
  if (Number(request.headers['content-length']) > maxBodyBytes) return undefined
  const chunks: Buffer[] = []
  let bytes = 0
  // Leaving this loop early would close the connection before the caller has its response.
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes <= maxBodyBytes) chunks.push(chunk)
  }
  return bytes > maxBodyBytes ? undefined : Buffer.concat(chunks)
}
