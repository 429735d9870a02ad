// Loaded before the relay, so that the example itself runs as printed. It reports memory, and throws at SIGALRM.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc')

setInterval(() => {
  collect()
  const { heapUsed, external } = process.memoryUsage()
  console.log(`memory ${heapUsed + external}`)
}, 2000).unref()

process.on('SIGALRM', () => {
  throw new Error('a planted bug')
})
