/** ListGroups: the groups of one type that a broker coordinates, as far as the client may describe them. */
import type { ApiCodec } from './codec.js'

export const listGroups: ApiCodec<'ListGroups'> = {
  name: 'ListGroups',
  apiKey: 16,
  minVersion: 5,
  maxVersion: 5,
  flexibleFrom: 3,
  encodeRequest: (writer, { type }) => {
    writer.array([], () => undefined) // Of any state.
    writer.array([type], () => writer.string(type)).end()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const errorCode = reader.int16()
    const groups = reader.array(() => {
      const groupId = reader.string()
      reader.string() // Protocol type.
      const state = reader.string()
      const type = reader.string()
      reader.end()
      return { groupId, state, type }
    })
    reader.end()
    return { throttleMs, response: { errorCode, groups } }
  },
}
