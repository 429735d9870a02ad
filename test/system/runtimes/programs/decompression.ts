/** Decompresses with the runtime's own zlib, whose undocumented parts the library uses for small batches of zstd. */
import { gzipSync } from 'node:zlib'
import { codecNames, decompress, decompressTogether } from '../../../../src/kafka/wire/bytes/decompression.js'
import { zstdFrame } from '../../hostile-bytes/batches.js'

const frames = ['one ', 'two ', 'three'].map((text) => zstdFrame(Buffer.from(text)))
const joined = await decompressTogether(codecNames.indexOf('zstd'), frames)
const empty = await decompress(codecNames.indexOf('gzip'), gzipSync(''))
console.log(JSON.stringify({ event: 'decompressed', joined: `${joined}`, empty: `${empty}` }))
