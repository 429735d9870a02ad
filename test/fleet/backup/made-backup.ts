/** Backups of any size, without the time that it takes to fill a fleet. */
import { type BackupTerms, type Entry, entryText } from '../../../src/fleet/backup/entries.js'
import { LineWriter } from '../../../src/fleet/backup/lines.js'

/** The wallets `e0`, `e1` and so on, each with about `bytes` of state. */
export function madeBackup(entities: number, bytes: number, partitions: number, terms: BackupTerms = {}): string {
  const value = JSON.stringify({ balance: 1, more: 'x'.repeat(bytes) })
  const entries: Entry[] = [
    { kind: 'backup', version: 0, id: 'made', fleet: 'wallets', placement: 'partition', partitions, startedAt: 0 },
    ...Array.from({ length: entities }, (_, n) => ({ kind: 'state', entity: `e${n}`, value }) as const),
    { kind: 'end', isSnapshot: true, ...terms },
  ]
  const writer = new LineWriter()
  return entries.map((entry) => writer.line(entryText(entry))).join('')
}
