/** The defaults of fields as Avro 1.12 reads them: that of a union may be of any branch. avsc tries only the first. */

import { isObject } from '../../base/option-checks.js'
import { type AvroType, avroKind, isWrapped } from './avsc.js'
import { escapedName } from './names.js'

/** Undefined for a default that does not fit its type. Registries store such schemas, and Java reads their records. */
export function usableDefault(type: AvroType, json: unknown): unknown {
  try {
    const value = defaultOf(type, json)
    type.toBuffer(type._copy(value))
    return value
  } catch {
    return undefined
  }
}

function defaultOf(type: AvroType, json: unknown): unknown {
  const { underlyingType, types, fields, itemsType, valuesType } = type
  if (underlyingType) return type._fromValue(defaultOf(underlyingType, json))
  if (types) {
    const kind = typeof json === 'bigint' ? 'number' : typeof json
    for (const branch of types.filter((each) => jsonKinds[avroKind(each)] === kind)) {
      const value = usableDefault(branch, json)
      if (value !== undefined) return isWrapped(type) ? branch.wrap(value) : value
    }
    throw new Error('no branch takes the default')
  }
  if (itemsType && Array.isArray(json)) return json.map((item) => defaultOf(itemsType, item))
  if (valuesType && isObject(json)) {
    return Object.fromEntries(Object.entries(json).map(([key, item]) => [key, defaultOf(valuesType, item)]))
  }
  if (fields) {
    if (!isObject(json)) throw new Error('the default is not a record')
    const given = new Map(Object.entries(json).map(([key, item]) => [escapedName(key), item]))
    const values = fields.map(({ name, type }) => (given.has(name) ? defaultOf(type, given.get(name)) : undefined))
    return new type.recordConstructor(...values)
  }
  if (typeof json === 'string' && type.symbols) return escapedName(json)
  if (typeof json === 'bigint') {
    return type.fromString(avroKind(type) === 'long' ? `"${json}"` : String(json))
  }
  // JSON has no NaN and no infinity, so Java takes text.
  const isNumberAsText = typeof json === 'string' && /^(NaN|-?Infinity|-?\d+(\.\d+)?)$/.test(json)
  if (isNumberAsText && ['float', 'double'].includes(type.typeName)) return Number(json)
  return type.fromString(JSON.stringify(json))
}

const jsonKinds: Readonly<Record<string, string>> = {
  ...{ null: 'object', record: 'object', array: 'object', map: 'object', boolean: 'boolean' },
  ...{ int: 'number', long: 'number', float: 'number', double: 'number' },
  ...{ string: 'string', bytes: 'string', enum: 'string', fixed: 'string' },
}
