/** Which version of a request a broker gets, and what to do if it speaks none that this library sends. */
import type { ApiRange } from './api-table.js'

type Versions = Pick<ApiRange, 'minVersion' | 'maxVersion'>

/** The newest version that both sides know. `served` is undefined if the broker lacks the API. */
export function commonVersion(sent: Versions, served: Versions | undefined): number | undefined {
  if (served === undefined) return undefined
  const version = Math.min(sent.maxVersion, served.maxVersion)
  return version >= Math.max(sent.minVersion, served.minVersion) ? version : undefined
}

export function describeVersions({ minVersion, maxVersion }: Versions): string {
  return minVersion === maxVersion ? `version ${minVersion}` : `versions ${minVersion} to ${maxVersion}`
}

/** The way out where there is no common version. */
export function versionRemedy(sent: Versions, served: Versions | undefined): string {
  const isTooNew = served !== undefined && served.minVersion > sent.maxVersion
  return isTooNew ? 'upgrade mandate, which is older than this broker' : 'run Kafka 3.0 or later'
}

/** Whether a broker with these ranges knows the API up to `version` at least. */
export function servesUpTo(apis: readonly ApiRange[], key: number, version: number): boolean {
  return apis.some(({ apiKey, maxVersion }) => apiKey === key && maxVersion >= version)
}
