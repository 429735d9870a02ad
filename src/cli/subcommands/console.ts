/** `mandate console`: serves a page of who leads until a signal ends it. */
import { systemRuntime } from '../../base/runtime.js'
import { internalsOf } from '../../client/internals.js'
import { clusterWords } from '../console/cluster-words.js'
import { hostName } from '../console/host-check.js'
import { startConsole } from '../console/server.js'
import { sourceOf, untilSpent } from '../console/source.js'
import { type ExitStatus, usageError } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { writeOutput } from '../output/standard-output.js'
import { EndedBySignal, Signals } from '../run/signals.js'
import { type ClusterFlags, withSession } from '../session.js'

export interface ConsoleFlags extends ClusterFlags {
  readonly host: string
  readonly port: number
  readonly allowHost?: string
}

/** Dies of the signal that ends it. */
export async function openConsole({ host, port, allowHost, ...flags }: ConsoleFlags): Promise<ExitStatus> {
  const allowedHosts = namesIn(allowHost ?? '')
  const { endRequested } = Signals.take()
  const options = { client: { createTopic: false }, waitsForTopic: true, signal: endRequested }
  try {
    return await withSession(flags, options, async ({ client: first, brokers, openClient }) => {
      const { url, closed, switchTo } = await startConsole({
        ...sourceOf(first),
        clusterName: `${brokers.join(', ')}${flags.topic === undefined ? '' : ` · ${flags.topic}`}`,
        clusterWords: clusterWords(flags, brokers, process.env),
        host,
        port,
        allowedHosts,
        signal: endRequested,
      })
      writeOutput(`${url}\n`)
      printMessage('The console is open; Ctrl-C ends it.')
      let client = first
      try {
        for (;;) {
          await untilSpent(internalsOf(client), systemRuntime, endRequested)
          printMessage('The cluster or a topic of its roles was replaced. The console starts over with a new client.')
          const spent = client
          client = openClient()
          switchTo(sourceOf(client))
          await spent.close({ timeoutMs: 0 })
        }
      } finally {
        if (endRequested.aborted) await closed
        await client.close()
      }
    })
  } catch (error) {
    if (error instanceof EndedBySignal) return error.signal
    throw error
  }
}

function namesIn(list: string): readonly string[] {
  const names = list
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '')
  for (const name of names) {
    if (/^[\w.-]+$/.test(hostName(name) ?? '')) continue
    throw usageError(`--allow-host has ${JSON.stringify(name)}, but takes only host names, such as console.example.com`)
  }
  return names
}
