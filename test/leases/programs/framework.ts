/** A framework that only reports which partitions it runs. The loop in the file of its first argument drives it until its standard input ends. */
import { pathToFileURL } from 'node:url'

const [loop = '', node] = process.argv.slice(2)
const { runPartitions } = await import(pathToFileURL(loop).href)
const running = new Set<number>()
const stopping = new AbortController()
process.stdin.on('end', () => stopping.abort()).resume()

function stop(partition: number): void {
  if (running.delete(partition)) console.log(JSON.stringify({ event: 'stopped', count: running.size }))
}

const framework = {
  running: () => [...running],
  start(partition: number, epoch: bigint, signal: AbortSignal): void {
    running.add(partition)
    signal.addEventListener('abort', () => stop(partition))
    console.log(JSON.stringify({ event: 'started', count: running.size, epoch: String(epoch) }))
  },
  stop: async (partitions: readonly number[]) => partitions.forEach(stop),
}
await runPartitions(framework, node, stopping.signal)
