/** Exports and imports on the cluster in memory. */
import { internalsOf } from '../../../src/client/internals.js'
import type { BackupText } from '../../../src/fleet/backup/backup-file.js'
import { type Exported, type ExportOptions, exportFleet } from '../../../src/fleet/backup/export.js'
import { type Imported, type ImportOptions, importFleet } from '../../../src/fleet/backup/import.js'
import type { CoordinationClient } from '../../../src/index.js'
import { clock, newClient } from '../../support/memory.js'

export const copyTopic = '__coordination_fleet-copy'
const timeoutMs = 120_000

/** `write` gets all the text so far. */
export async function exported(
  { write, ...options }: Partial<ExportOptions> = {},
  fleet = 'wallets',
): Promise<Exported & { readonly text: string }> {
  const client = newClient()
  let text = ''
  const append = async (more: string): Promise<void> => {
    text += more
    await write?.(text)
  }
  const all = { isLive: false, timeoutMs, write: append, ...options }
  const result = await clock.settle(exportFleet(internalsOf(client), fleet, all))
  await clock.settle(client.close())
  return { ...result, text }
}

export function inPieces(text: string, length = 1_000): BackupText {
  return async function* () {
    for (let at = 0; at < text.length; at += length) yield text.slice(at, at + length)
  }
}

/** The clock is not moved. */
export async function importing(
  text: string | BackupText,
  { fleet = 'copy', ...options }: Partial<ImportOptions> & { readonly fleet?: string } = {},
  client: CoordinationClient = newClient(),
): Promise<Imported | undefined> {
  const pieces = typeof text === 'string' ? inPieces(text) : text
  await using importer = client
  return await importFleet(importer, fleet, pieces, { timeoutMs, ...options })
}

export function imported(...given: Parameters<typeof importing>): Promise<Imported | undefined> {
  return clock.settle(importing(...given))
}

export function entriesOf(text: string): Record<string, unknown>[] {
  return text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
}
