/**
 * ApiVersions 0 to 4: the versions that this broker serves, and the cluster's finalized features.
 *
 * The response names the versions of the codecs in this folder, not those that the cluster in memory reports.
 */
import { noThrottle, type Range, type ServerCodec } from '../server-codec.js'

const supportedFeaturesTag = 0
const finalizedFeaturesEpochTag = 1
const finalizedFeaturesTag = 2
const finalizedFeaturesEpoch = 0n
const lowestLevel = 0

export interface ApiVersionsResponse {
  readonly errorCode: number
  readonly features: ReadonlyMap<string, number>
}

/** `ranges` is a function because the list contains this codec itself. */
export function apiVersions(ranges: () => readonly Range[]): ServerCodec<null, ApiVersionsResponse> {
  return {
    name: 'ApiVersions',
    apiKey: 18,
    minVersion: 0,
    maxVersion: 4,
    flexibleFrom: 3,
    decodeRequest: (fields, version) => {
      if (version < 3) return null
      fields.string() // Name and version of the client's software.
      fields.string()
      return null
    },
    serve: async (_request, { ask }) => await ask({ api: 'ApiVersions' }),
    encodeResponse: (fields, { errorCode }, version) => {
      fields.int16(errorCode).array(ranges(), (range, { apiKey, minVersion, maxVersion }) => {
        range.int16(apiKey).int16(minVersion).int16(maxVersion).end()
      })
      if (version >= 1) fields.int32(noThrottle)
    },
    tagsOf: ({ features }) => {
      const levels = [...features]
      return [
        [
          supportedFeaturesTag,
          (tag) =>
            tag.array(levels, (feature, [name, level]) => {
              feature.string(name).int16(lowestLevel).int16(level).end()
            }),
        ],
        [finalizedFeaturesEpochTag, (tag) => tag.int64(finalizedFeaturesEpoch)],
        [
          finalizedFeaturesTag,
          (tag) =>
            tag.array(levels, (feature, [name, level]) => {
              feature.string(name).int16(level).int16(level).end()
            }),
        ],
      ]
    },
  }
}
