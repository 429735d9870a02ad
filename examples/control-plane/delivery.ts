// Sends a command to its device over HTTP. Replace this file for another protocol.
import { setTimeout as delay } from 'node:timers/promises'
import type { Logger } from 'pino'
import { Counter, type Registry } from 'prom-client'
import type { Deliver } from './leader.js'

const timeoutMs = 5_000
const retryMs = 1_000
/** The response of a device to a command that it has refused for good. */
const refused = 422

export function httpDelivery(urls: ReadonlyMap<string, string>, logger: Logger, registry: Registry): Deliver {
  const attempts = new Counter({
    name: 'control_plane_deliveries_total',
    help: 'Attempts to deliver a command: delivered, rejected for good, or failed and retried',
    labelNames: ['device', 'outcome'],
    registers: [registry],
  })

  return async ({ term, signal }, { key, value, headers: { id }, offset }, step) => {
    const device = String(key)
    // The term lets the device refuse a former leader, and the offset lets it recognise a repeated command.
    const headers = { 'mandate-term': String(term), 'command-offset': offset, 'command-id': String(id) }
    for (;;) {
      signal.throwIfAborted()
      const { status, text } = await post(urls.get(device) ?? '', headers, String(value))
      const outcome = status >= 200 && status < 300 ? 'delivered' : status === refused ? 'rejected' : 'failed'
      attempts.inc({ device, outcome })
      // A failed attempt counts too, because another leader could not reach an offline device either.
      step()
      if (outcome === 'delivered') return
      const fields = { device, id: String(id), status, reason: text.slice(0, 200) }
      if (outcome === 'rejected') return logger.error(fields, 'A device has rejected a command, which is skipped')
      logger.warn(fields, 'A command waits for its device')
      await delay(retryMs, undefined, { signal })
    }
  }
}

/** The status is 0 if no response came. */
async function post(url: string, headers: Record<string, string>, body: string) {
  try {
    const response = await fetch(url, {
      method: 'POST',
      headers,
      body,
      redirect: 'manual',
      signal: AbortSignal.timeout(timeoutMs),
    })
    return { status: response.status, text: await response.text() }
  } catch (error) {
    return { status: 0, text: String((error instanceof Error && error.cause) || error) }
  }
}
