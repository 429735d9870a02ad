/** For tests that judge the other records of a state topic. `system/stale-replicas` judges the canaries. */
export function withoutCanaries<T extends { readonly key: Uint8Array | null }>(records: readonly T[]): readonly T[] {
  return records.filter(
    ({ key }) =>
      !Buffer.from(key ?? [])
        .toString()
        .startsWith('/canary/'),
  )
}
