/** What `transaction.version` a broker runs, asked over a plain socket. */
import { WireConnection, WireWriter } from '../../test/support/wire.js'

/** The finalized level of `transaction.version` by ApiVersions v3: 0 where it is not listed. */
export async function transactionVersion(address: string): Promise<number> {
  const connection = await WireConnection.open(address)
  const body = new WireWriter().compactString('test').compactString('1').tags().toBuffer()
  const response = await connection.request('ApiVersions', 3, body)
  const errorCode = response.int16()
  if (errorCode !== 0) throw new Error(`ApiVersions responded with ${errorCode}`)
  response.compactArray((reader) => {
    reader.bytes(6)
    reader.tags()
  })
  response.int32()
  let level = 0
  for (let left = response.unsignedVarint(); left > 0; left -= 1) {
    const tag = response.unsignedVarint()
    const size = response.unsignedVarint()
    if (tag !== 2) {
      response.bytes(size)
      continue
    }
    response.compactArray((reader) => {
      const feature = reader.compactString()
      const maximum = reader.int16()
      reader.int16()
      reader.tags()
      if (feature === 'transaction.version') level = maximum
    })
  }
  connection.close()
  return level
}
