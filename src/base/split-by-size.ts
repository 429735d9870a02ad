/** Divides items, in their order, among groups of at most `maxSize`. An item that is larger gets a group of its own. */
export function splitBySize<T>(items: readonly T[], maxSize: number, sizeOf: (item: T) => number): [T, ...T[]][] {
  const groups: [T, ...T[]][] = []
  let sum = Number.POSITIVE_INFINITY
  for (const item of items) {
    const size = sizeOf(item)
    sum += size
    if (sum > maxSize) {
      groups.push([item])
      sum = size
    } else groups.at(-1)?.push(item)
  }
  return groups
}
