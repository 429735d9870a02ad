/** What the compression of fenced records costs and saves, with records such as sensors write. */
import { connect, type Socket } from 'node:net'
import zlib from 'node:zlib'
import type { ISocketFactory } from 'kafkajs'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { loadLibrary, type Measure, type OpenSubject, type Subject } from './measure.js'
import { placeOn } from './place.js'

type Compression = 'gzip' | 'zstd' | undefined

/** What one round took and did. */
interface Round {
  readonly records: number
  readonly ms: number
  readonly sentBytes: number
}

const inFlight = 512
const warmUpMs = 1_500
const roundMs = 300

/** About 400 bytes. Names and words come again, times and figures do not. */
function recordAt(index: number): string {
  return JSON.stringify({
    id: `${index.toString(36)}-${Math.random().toString(36).slice(2)}`,
    type: 'measurement',
    device: `pump-${index % 97}`,
    site: ['berlin-north', 'hamburg', 'munich-2'][index % 3],
    at: new Date().toISOString(),
    readings: {
      pressure: Number((Math.random() * 10).toFixed(3)),
      temperature: Number((20 + Math.random() * 60).toFixed(2)),
      flow: Number((Math.random() * 400).toFixed(1)),
      status: index % 11 === 0 ? 'check' : 'ok',
    },
    operator: { name: `operator ${index % 23}`, team: 'maintenance', shift: index % 3 },
    note: 'regular reading; see the manual of the pump for the limits of pressure, temperature and flow',
  })
}

async function open(
  brokers: readonly string[],
  library: string,
  compression: Compression,
  sampleOf: (round: Round) => number,
): Promise<OpenSubject> {
  const { topic, transactionalId: role } = await placeOn(brokers)
  const { CoordinationClient } = await loadLibrary(library)
  const sockets: Socket[] = []
  const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
    const socket = connect({ host, port, noDelay: true }, onConnect)
    sockets.push(socket)
    return socket
  }
  const client = new CoordinationClient({ kafka: kafkaAt(brokers, { socketFactory }), compression })
  const leadership = await client.acquire(role)
  const sentBytes = (): number => sockets.reduce((sum, { bytesWritten }) => sum + bytesWritten, 0)
  let records = 0
  const write = async (ms: number): Promise<Round> => {
    const [before, sentBefore, startedAt] = [records, sentBytes(), performance.now()]
    const writeOn = async (): Promise<void> => {
      while (performance.now() < startedAt + ms) {
        records += 1
        await leadership.send({ topic, messages: [{ value: recordAt(records) }] })
      }
    }
    await Promise.all(Array.from({ length: inFlight }, writeOn))
    return {
      records: records - before,
      ms: performance.now() - startedAt,
      sentBytes: sentBytes() - sentBefore,
    }
  }
  await write(warmUpMs)
  return { round: async () => [sampleOf(await write(roundMs))], close: () => client.close() }
}

function measure(
  name: string,
  asked: { readonly title: string; readonly unit: string; readonly better: Measure['better'] },
  sampleOf: (round: Round) => number,
): Measure {
  const subject = (compression: Compression): Subject => ({
    name: compression ?? 'uncompressed',
    open: ({ brokers, library }) => open(brokers, library, compression, sampleOf),
  })
  const title = `${asked.title} for fenced records of JSON, 512 in flight`
  const missing = (): string | undefined => ('zstdCompress' in zlib ? undefined : 'Node.js 22.15 or newer')
  const subjects = [subject(undefined), subject('gzip'), { ...subject('zstd'), missing }]
  return { name, ...asked, title, rounds: 5, subjects }
}

export const compressionMeasures: readonly Measure[] = [
  measure(
    'compression-rate',
    { title: 'Throughput', unit: 'records/s', better: 'higher' },
    ({ records, ms }) => (records / ms) * 1_000,
  ),
  measure(
    'compression-bytes',
    { title: 'Bytes on the wire', unit: 'bytes/record', better: 'lower' },
    ({ records, sentBytes }) => sentBytes / records,
  ),
]
