/** `mandate console`: serves a page of who leads until a signal ends it. */
import { internalsOf } from '../../client/internals.js'
import { Fleet } from '../../fleet/index.js'
import { durableFleets } from '../../fleet/observe/durable-fleets.js'
import { hostName } from '../console/host-check.js'
import { startConsole } from '../console/server.js'
import { termsByPartition } from '../console/term-log.js'
import { type ExitStatus, usageError } from '../exit-codes.js'
import { printMessage } from '../output/print-message.js'
import { writeOutput } from '../output/standard-output.js'
import { readableRuns } from '../readable-runs.js'
import { EndedBySignal, Signals } from '../run/signals.js'
import { type ClusterFlags, withSession } from '../session.js'

export interface ConsoleFlags extends ClusterFlags {
  readonly host: string
  readonly port: number
  readonly allowHost?: string
}

const longestRunsMs = 10_000

/** Dies of the signal that ends it. */
export async function openConsole({ host, port, allowHost, ...flags }: ConsoleFlags): Promise<ExitStatus> {
  const allowedHosts = namesIn(allowHost ?? '')
  const { endRequested } = Signals.take()
  const options = { client: { createTopic: false }, signal: endRequested }
  try {
    return await withSession(flags, options, async ({ client, brokers }) => {
      const fleetOf = (name: string): Fleet => new Fleet({ client, name })
      const runsOf = (role: string) => readableRuns(client, role, longestRunsMs)
      const { url, closed } = await startConsole({
        client,
        clusterName: `${brokers.join(', ')}${flags.topic === undefined ? '' : ` · ${flags.topic}`}`,
        fleetOf,
        durableFleets: (options) => durableFleets(internalsOf(client), options),
        runsOf,
        termLog: termsByPartition(internalsOf(client)),
        host,
        port,
        allowedHosts,
        signal: endRequested,
      })
      writeOutput(`${url}\n`)
      printMessage('The console is open; Ctrl-C ends it.')
      await closed
      throw endRequested.aborted ? endRequested.reason : new Error('the console ended without a signal')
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
