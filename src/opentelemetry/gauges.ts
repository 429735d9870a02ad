/** The gauges of a client's messages and paused jobs. Each collection reads them from the client's memory. */
import { optionChecker } from '../base/option-checks.js'
import { aClient, required, withMethods } from '../base/option-rules.js'
import { internalsOf, type MessageStats } from '../client/internals.js'
import type { CoordinationClient } from '../index.js'

/** Reports the values of a gauge when the SDK collects them. */
export type GaugeCallback = (result: { observe(value: number, attributes: Record<string, string>): void }) => void

/** The part of OpenTelemetry's `Meter` that is used. Versions of `@opentelemetry/api` before 1.3 lack that type. */
export interface GaugeMeter {
  /** Creates a gauge whose values come from callbacks. */
  createObservableGauge(
    name: string,
    options: {
      /** A sentence that tells people what the gauge measures. */
      description: string
      /** The unit of the gauge's value, such as `s` for seconds. */
      unit: string
    },
  ): {
    /** Lets the SDK call the function at each collection. */
    addCallback(callback: GaugeCallback): void
    /** Stops those calls. */
    removeCallback(callback: GaugeCallback): void
  }
}

/** Options of `observeMessages`. */
export interface MessageGaugeOptions {
  /** The client whose fleets and jobs are reported. */
  readonly client: CoordinationClient
  /** A `Meter` of your OpenTelemetry SDK, such as `metrics.getMeter('mandate')`. */
  readonly meter: GaugeMeter
}

/** The value for each fleet or role. */
type Values = readonly (readonly [subject: string, value: number])[]

interface GaugeDescription {
  readonly description: string
  readonly unit: string
}

interface GaugeDefinition extends GaugeDescription {
  readonly read: (stats: MessageStats) => number
}

const gauges: Readonly<Record<string, GaugeDefinition>> = {
  'mandate.fleet.pending_messages': {
    description: 'Messages and timers that are pending in the partitions of this process.',
    unit: '{message}',
    read: ({ pending }) => pending,
  },
  'mandate.fleet.oldest_due_message': {
    description: 'The longest time for which a pending message in the partitions of this process has been due.',
    unit: 's',
    read: ({ overdueMs }) => overdueMs / 1_000,
  },
  'mandate.fleet.stuck_entities': {
    description: 'Entities of this process whose next message keeps failing.',
    unit: '{entity}',
    read: ({ stuck }) => stuck,
  },
  'mandate.fleet.paused_entities': {
    description: 'Entities of this process whose next message is postponed or waits by the retry policy.',
    unit: '{entity}',
    read: ({ paused }) => paused,
  },
  'mandate.fleet.suspect_entities': {
    description: 'Entities of this process whose next message is suspected of having ended a process.',
    unit: '{entity}',
    read: ({ suspects }) => suspects,
  },
  'mandate.fleet.stopped_messages': {
    description: 'Messages in the partitions of this process that a stale replica has brought back.',
    unit: '{message}',
    read: ({ stopped }) => stopped,
  },
}

const pausedGauge: GaugeDescription = {
  description: '1 while this process leads the job and has confirmed its pause.',
  unit: '{job}',
}

const checkOptions = optionChecker<MessageGaugeOptions>('observeMessages', {
  client: aClient,
  meter: required(withMethods(['createObservableGauge'], 'a Meter of OpenTelemetry')),
})

/**
 * Reports the pending, overdue, stuck and stopped messages of the client's fleets to the meter, and the paused jobs
 * that it leads. After `fleet.leave`, `resume` or `client.close`, the next collection reports 0.
 *
 * @example
 * ```ts
 * import { metrics } from '@opentelemetry/api'
 * import { observeMessages } from 'mandate/opentelemetry'
 *
 * observeMessages({ client, meter: metrics.getMeter('mandate') })
 * ```
 * @throws `CONFIG` for a bad option.
 */
export function observeMessages(options: MessageGaugeOptions): void {
  checkOptions(options)
  const { services, closing, fleets } = internalsOf(options.client)
  if (closing.aborted) return
  const observe = (name: string, definition: GaugeDescription, attribute: string, values: () => Values): void => {
    const gauge = options.meter.createObservableGauge(name, definition)
    let reported: readonly string[] = []
    const callback: GaugeCallback = (result) => {
      const current = closing.aborted ? [] : values()
      // The SDK goes on exporting the last value of a series, so each series ends with 0.
      for (const [subject, value] of new Map([...reported.map((subject) => [subject, 0] as const), ...current])) {
        // Without the member, the values of two clients in one process would replace each other.
        result.observe(value, { [attribute]: subject, 'mandate.member': services.settings.memberId })
      }
      reported = current.map(([subject]) => subject)
      // The SDK is looping over its callbacks now, and would skip the next one.
      if (closing.aborted) void Promise.resolve().then(() => gauge.removeCallback(callback))
    }
    gauge.addCallback(callback)
  }
  for (const [name, { read, ...definition }] of Object.entries(gauges)) {
    observe(name, definition, 'mandate.fleet', () =>
      fleets().flatMap(({ fleet, messages }) => (messages === undefined ? [] : [[fleet, read(messages)] as const])),
    )
  }
  observe('mandate.job.paused', pausedGauge, 'mandate.role', () =>
    [...services.userWork.pausedJobs].map((role) => [role, 1]),
  )
}
