/** `mandate fleet messages` and `discard`: list the pending messages of durable entities, and ask an owner to delete one. */
import { systemRuntime } from '../../base/runtime.js'
import { internalsOf } from '../../client/internals.js'
import { earliestMessages, type StoredMessage, statusOfMessage } from '../../fleet/observe/stored-messages.js'
import { parseEntityName, parseFleetName } from '../../format/fleet/names.js'
import { exitCodes } from '../exit-codes.js'
import { cells } from '../output/fleet-text.js'
import { printMessage } from '../output/print-message.js'
import { printable } from '../output/printable.js'
import { bytesJson } from '../output/record-text.js'
import { openOutput, tableText } from '../output/results.js'
import { localTime } from '../output/status-text.js'
import { fleetSession, withSession } from '../session.js'
import { type FleetShowFlags, withFleet } from './fleet.js'

type MessageJson = ReturnType<typeof messageJson>

const bodyWidth = 60

/** Ends with 0 also if no message is pending. */
export async function listMessages(name: string, typed: string | undefined, flags: FleetShowFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  const fleet = parseFleetName(name)
  const entity = typed === undefined ? undefined : parseEntityName(fleet, typed)
  return await withSession(flags, fleetSession, async ({ client }) => {
    const listed = await earliestMessages(internalsOf(client), fleet, entity, { timeoutMs: flags.timeoutMs })
    const { total } = listed
    const messages = listed.messages.map(messageJson)
    const lines = messages.map((message) => ({ fleet, ...message }))
    output.print({ document: { fleet, total, messages }, lines, text: messagesTable(messages) })
    const rule = entity === undefined ? ', and only the first of each entity' : ''
    if (total > messages.length)
      printMessage(`The list has ${messages.length} of ${total} pending messages: those that are due first${rule}`)
    return exitCodes.ok
  })
}

export async function discardMessage(name: string, entity: string, id: string, flags: FleetShowFlags): Promise<number> {
  const output = openOutput(flags.output, 'json')
  return await withFleet(name, flags, async (fleet) => {
    await fleet.discard(entity, id, { timeoutMs: flags.timeoutMs })
    const text = printable(`The owner of ${entity} was asked to discard the message ${id}.`)
    output.print({ document: { fleet: name, request: 'discard', entity, id }, text })
    return exitCodes.ok
  })
}

/** The body is JSON text, as the state of `fleet state` is. So null can stand for a value that cannot be decoded. */
function messageJson(message: StoredMessage) {
  const { body, sender = null, ...status } = statusOfMessage(message)
  const content =
    body === undefined ? { body: null, ...bytesJson('value', message.value) } : { body: JSON.stringify(body) }
  return { ...status, sender, ...content }
}

function messagesTable(messages: readonly MessageJson[]): string {
  if (messages.length === 0) return 'No message is pending.'
  const now = systemRuntime.wallNow()
  return tableText({
    columns: ['ENTITY', 'ID', 'DUE', 'OVERDUE', 'SENDER', 'DISCARD', 'BODY'],
    rows: messages.map(({ entity, id, dueAt, sender, isDiscardRequested, body }) => {
      const overdue = dueAt <= now ? `${Math.round((now - dueAt) / 1_000)} s` : undefined
      const discard = isDiscardRequested ? 'requested' : undefined
      const shown = body === null ? '(cannot be decoded)' : shortened(body)
      return cells(entity, id, localTime(dueAt), overdue, sender ?? undefined, discard, shown)
    }),
  })
}

function shortened(text: string): string {
  const start = [...text.slice(0, 2 * bodyWidth)].slice(0, bodyWidth).join('')
  return start === text ? text : `${start}...`
}
