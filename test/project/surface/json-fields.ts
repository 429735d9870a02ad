/** The promises that samples of JSON make. */
import type { PromiseLine } from './promise-line.js'

/** The fields of JSON values that stand in one place; a field that some of them lack may be absent. */
export function fieldsOf(place: string, values: readonly unknown[]): readonly PromiseLine[] {
  const lists = values.filter((value) => Array.isArray(value))
  if (lists.length > 0) return fieldsOf(`${place}[]`, lists.flat())
  if (values.length === 0) return []
  const objects = values.filter(
    (value): value is Record<string, unknown> => typeof value === 'object' && value !== null,
  )
  if (objects.length === 0) {
    const types = [...new Set(values.map((value) => (value === undefined ? 'undefined' : typeof value)))]
    return [{ name: place, way: 'gives', type: types.sort().join(' | ') }]
  }
  const names = new Set(objects.flatMap((object) => Object.keys(object)))
  return [...names].flatMap((name) =>
    fieldsOf(
      `${place}.${name}`,
      objects.map((object) => object[name]),
    ),
  )
}
