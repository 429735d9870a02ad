/** The request and the frame of the response that the three APIs which describe a group share. */
import type { FieldReader, FieldWriter } from '../bytes/fields.js'
import { MalformedError } from '../bytes/reader.js'
import type { Decoded } from './codec.js'

const withoutAuthorizedOperations = 0

export function writeOneGroup(writer: FieldWriter, { groupId }: { readonly groupId: string }): void {
  writer.array([groupId], () => writer.string(groupId))
  writer.int8(withoutAuthorizedOperations).end()
}

export function readOneGroup<Group>(reader: FieldReader, readGroup: () => Group): Decoded<Group> {
  const throttleMs = reader.int32()
  const [response] = reader.array(readGroup)
  if (response === undefined) throw new MalformedError('expected one group in the response, but got none')
  reader.end()
  return { throttleMs, response }
}
