/** The versions of a service that run side by side in a deploy. All store JSON, so the checkers can read any of them. */
import type { StateCodec } from '../../../../src/fleet/index.js'

export interface Applied {
  readonly calls: number[]
  /** The field that the old version does not know: the last call that changed the state under a newer one. */
  last?: number | null
  /** The calls of `receive` that changed the state. Only `plain` runs in the world that has them. */
  receives?: readonly number[]
  /** The migrations that have run on the state, in the world `lifecycle`. */
  readonly migrated?: readonly number[]
}

/** `plain` has no codec. */
export type Version = 'plain' | 'old' | 'new'

/** The states from which the old codec has dropped a field. */
export const truncated: WeakSet<Applied> = new WeakSet()

const parse = (bytes: Buffer): Applied => JSON.parse(bytes.toString())

export const codecs: Readonly<Record<Version, StateCodec<Applied> | undefined>> = {
  plain: undefined,
  old: {
    encode: ({ calls }) => JSON.stringify({ calls }),
    decode: (bytes) => {
      const { calls, last } = parse(bytes)
      const state = { calls }
      if (typeof last === 'number') truncated.add(state)
      return state
    },
  },
  // It fills in a default, and decodes by a promise, as a codec of a schema registry does.
  new: {
    encode: ({ calls, last = null }) => Buffer.from(JSON.stringify({ last, calls })),
    decode: async (bytes) => ({ last: null, ...parse(bytes) }),
  },
}
