/**
 * Keeps terms rising from a fleet to its copy.
 *
 * A term is an offset in the partition of the fleet topic to which the fleet's name hashes. So an export records where
 * that partition ends, and an import pads the partition of the copy. Neither fails if it cannot, because the data
 * matters more.
 */
import { isCoordinationError } from '../../base/errors.js'
import { type ClientInternals, fleetTopicSpec, maxPaddingRecords, padFleetPartition } from '../../client/internals.js'
import type { FleetName } from '../../format/fleet/names.js'
import { fleetPartitions } from '../../format/fleet/topic.js'
import { rolePartition } from '../../format/partition.js'
import { retryListOffset } from '../../kafka/requests/at-leader.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { topicIdOf } from '../../kafka/requests/source.js'
import { countPartitions, ensureTopic } from '../../kafka/requests/topic.js'
import type { CheckedBackup } from './backup-file.js'
import type { BackupTerms } from './entries.js'

/** Where the terms of an imported fleet begin. */
export type RaisedTerms =
  /** Above all that the source has had until now, or only above those that it had at the export. */
  | { readonly kind: 'above-source' | 'above-backup'; readonly minTerm: number }
  /** The backup has no term. */
  | { readonly kind: 'unknown' }
  | { readonly kind: 'too-high'; readonly wanted: number }
  | { readonly kind: 'failed'; readonly wanted: number | undefined; readonly reason: string }

/** The padding that is spent on passing other fleets, of which one may be an earlier copy of the same source. */
const maxPrecautionRecords = 1_000_000
const stepRecords = 10_000

export class FleetTerms {
  readonly #client: ClientInternals
  readonly #partition: number
  readonly #topic: string
  readonly #timeoutMs: number

  constructor(client: ClientInternals, fleet: FleetName, timeoutMs: number) {
    this.#client = client
    this.#partition = rolePartition(fleet, fleetPartitions)
    this.#topic = fleetTopicSpec(client.services.settings, false).topic
    this.#timeoutMs = timeoutMs
  }

  /** The fields for a backup, or the reason why there are none. */
  async save(): Promise<BackupTerms | string> {
    const { cluster, settings } = this.#client.services
    try {
      await this.#ask((deadline) => countPartitions(cluster, fleetTopicSpec(settings, false), deadline))
      return { termsBelow: await this.#endOf(this.#partition), fleetTopicId: topicIdOf(cluster, this.#topic) }
    } catch (error) {
      return reasonOf(error)
    }
  }

  async raise({ head, terms }: CheckedBackup, onProgress: (text: string) => void): Promise<RaisedTerms> {
    const { services } = this.#client
    const { termsBelow, fleetTopicId } = terms
    let wanted = termsBelow
    try {
      const spec = fleetTopicSpec(services.settings, termsBelow !== undefined)
      const { topicId } = await this.#ask((deadline) => ensureTopic(services.cluster, spec, deadline))
      const ends = await Promise.all(Array.from({ length: fleetPartitions }, (_, at) => this.#endOf(at)))
      const own = ends[this.#partition] ?? 0
      const isSameTopic = fleetTopicId !== undefined && fleetTopicId === topicId
      // The source may have had further owners since the export.
      const ofSource = ends[rolePartition(head.fleet as FleetName, fleetPartitions)] ?? 0
      wanted = Math.max(termsBelow ?? 0, isSameTopic || fleetTopicId === undefined ? ofSource : 0)
      if (wanted - own > maxPaddingRecords) return { kind: 'too-high', wanted }
      const reach = Math.max(own, wanted) + maxPrecautionRecords
      const minTerm = Math.max(wanted, ...ends.filter((end) => end <= reach))
      for (let end = own; end < minTerm; end += stepRecords) {
        onProgress(`raising the terms: ${end} of ${minTerm}`)
        const aboveTerm = BigInt(Math.min(minTerm, end + stepRecords) - 1)
        await this.#ask((deadline) => padFleetPartition(services, this.#partition, aboveTerm, deadline))
      }
      if (termsBelow === undefined) return { kind: 'unknown' }
      return { kind: isSameTopic ? 'above-source' : 'above-backup', minTerm }
    } catch (error) {
      const reason = reasonOf(error)
      return termsBelow === undefined ? { kind: 'unknown' } : { kind: 'failed', wanted, reason }
    }
  }

  async #endOf(partition: number): Promise<number> {
    const { cluster } = this.#client.services
    const place = { topic: this.#topic, partition }
    return Number(await this.#ask((deadline) => retryListOffset(cluster, place, 'latest', deadline)))
  }

  #ask<T>(question: (deadline: Deadline) => Promise<T>): Promise<T> {
    return this.#client.ask({ timeoutMs: this.#timeoutMs }, `A request about '${this.#topic}'`, question)
  }
}

/** @throws an error that must end the command */
export function reasonOf(error: unknown): string {
  if (!isCoordinationError(error) || error.code === 'CLOSED') throw error
  return error.message
}
