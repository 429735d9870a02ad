/** ApiVersions: which versions of which API a broker speaks, and the finalized features (KIP-482, KIP-584). */

import { packageVersion } from '../../../version.js'
import type { FieldReader } from '../bytes/fields.js'
import type { ApiCodec } from './codec.js'

const finalizedFeaturesTag = 2

export const apiVersions: ApiCodec<'ApiVersions'> = {
  name: 'ApiVersions',
  apiKey: 18,
  minVersion: 3,
  maxVersion: 3,
  flexibleFrom: 3,
  encodeRequest: (writer) => {
    writer.string('mandate').string(packageVersion).end()
  },
  decodeResponse: (reader) => {
    const errorCode = reader.int16()
    const apis = reader.array((api) => {
      const range = { apiKey: api.int16(), minVersion: api.int16(), maxVersion: api.int16() }
      api.end()
      return range
    })
    const throttleMs = reader.int32()
    const features = new Map<string, number>()
    reader.end((tag, field) => {
      if (tag === finalizedFeaturesTag) readFeatures(field, features)
    })
    return { throttleMs, response: { errorCode, apis, features } }
  },
}

function readFeatures(reader: FieldReader, features: Map<string, number>): void {
  reader.array((feature) => {
    const name = feature.string()
    features.set(name, feature.int16())
    feature.skip(2)
    feature.end()
  })
}
