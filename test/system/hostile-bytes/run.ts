/** The decoders of `mandate run`: one for /proc/PID/stat, which holds a name that the process chooses, and one for the watchdog's orders. */

import type { ProcessRow } from '../../../src/cli/run/lineage.js'
import { decodeOrders } from '../../../src/cli/run/orders.js'
import { processRow } from '../../../src/cli/run/process-table.js'
import { packageVersion } from '../../../src/version.js'
import { type Decoder, repeated } from './fuzz.js'

const withoutName = (row: ProcessRow | undefined): string => JSON.stringify({ ...row, name: undefined })

/** The name must change no other field. A name cannot hold a zero byte. */
function ownRowNamed(bytes: Buffer): ProcessRow | undefined {
  if (bytes.includes(0)) return undefined
  process.title = 'plain'
  const plain = processRow(process.pid)
  process.title = String(bytes)
  const row = processRow(process.pid)
  if (withoutName(row) !== withoutName(plain)) throw new Error(`the row is ${withoutName(row)}`)
  return row
}

const relative = (pid: string): string => `{"id":"1${pid} 7","pid":1${pid},"parent":1,"group":1,"sigterm":"soon"}`
const orders = (relatives: string): Buffer =>
  Buffer.from(
    `{"version":"${packageVersion}","stop":{"commandVariables":["MANDATE_TERM=1"],"family":{"relatives":[${relatives}]}},"graceMs":5000}`,
  )

export const decoders: readonly Decoder[] = [
  {
    name: 'name of a process',
    samples: ['nginx: worker', 'a) Z 1 1 1 (b', 'größe\n)'].map((name) => Buffer.from(name)),
    decode: ownRowNamed,
    share: 0.1,
  },
  {
    name: 'orders',
    samples: [orders(relative('00'))],
    decode: (bytes) => decodeOrders(String(bytes)),
    // Only `run` writes orders, so the watchdog has no error of its own for broken JSON or a missing field.
    isOwnError: (error) => error instanceof SyntaxError || error instanceof TypeError,
    shapes: { relatives: (size) => orders(repeated(size, (number) => `${relative(number)},`) + relative('0')) },
  },
]
