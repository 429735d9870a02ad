/**
 * Bumps the epoch by hand, thousands of times, to bring a transactional id near the end of its epochs.
 *
 * Plain InitProducerId requests on one connection, many in flight together; the broker takes them one by one. It shares nothing with src.
 */
import { WireConnection, WireWriter } from './wire.js'

/** The last epoch that a bump hands out under a producer id; the next one is epoch 0 of another id. */
export const lastEpoch = 32_766

export interface BumpedEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

const inFlight = 200

/** Bumps the epoch once, at the coordinator. */
export async function bumpOnce(coordinator: WireConnection, transactionalId: string): Promise<BumpedEpoch> {
  const body = new WireWriter().compactString(transactionalId).int32(60_000).int64(-1n).int16(-1).tags().toBuffer()
  for (;;) {
    const response = await coordinator.request('InitProducerId', 4, body)
    response.int32()
    const errorCode = response.int16()
    if (errorCode === 0) return { producerId: response.int64(), producerEpoch: response.int16() }
    // CONCURRENT_TRANSACTIONS passes, and so does the error of a broker that begins to be the coordinator; else the test runs out.
    if (![51, 14, 15, 16].includes(errorCode)) throw new Error(`InitProducerId responded with ${errorCode}`)
  }
}

/** Bumps the epoch at `address` until it is `until`, and returns it with its producer id. */
export async function bumpUntil(address: string, transactionalId: string, until: number): Promise<BumpedEpoch> {
  const connection = await WireConnection.open(address)
  try {
    let newest = await bumpOnce(connection, transactionalId)
    while (newest.producerEpoch !== until) {
      if (newest.producerEpoch > until) throw new Error(`epoch ${newest.producerEpoch} is above ${until} already`)
      const count = Math.min(inFlight, until - newest.producerEpoch)
      const bumped = await Promise.all(Array.from({ length: count }, () => bumpOnce(connection, transactionalId)))
      newest = bumped.reduce((one, other) => (other.producerEpoch > one.producerEpoch ? other : one))
    }
    return newest
  } finally {
    connection.close()
  }
}
