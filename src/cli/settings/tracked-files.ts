/** Reads the files of the settings again and again, and finds out whether one has changed. */
import { statSync } from 'node:fs'
import { orUndefined } from '../../base/thrown.js'
import { type Files, systemFiles } from './setting-sources.js'

export interface TrackedFiles {
  /**
   * Calls `parse` with the files as they are now. A file that is gone, empty or cut has the content that `parse` last
   * accepted, so that it does not hold back the others. Only a content for which `accepts` holds is kept for that.
   * @throws what `parse` throws.
   */
  parseWith<T>(parse: (files: Files) => T, accepts: (parsed: T, path: string) => boolean): T
  /** Whether a file or folder differs from what the last `parseWith` saw. */
  haveChanged(): boolean
}

export function trackFiles(): TrackedFiles {
  let accepted: ReadonlyMap<string, Uint8Array> | undefined
  const pipes = new Map<string, Uint8Array>()
  const changes: (() => boolean)[] = []

  function read(path: string): Uint8Array {
    // A second read of a pipe would find nothing, take the command's input, or block for good.
    const piped = pipes.get(path)
    if (piped !== undefined) return piped
    const isStart = accepted === undefined
    if (isStart && orUndefined(() => statSync(path).isFile() || statSync(path).isDirectory()) === false) {
      const bytes = systemFiles.read(path)
      pipes.set(path, bytes)
      return bytes
    }
    const bytes = contentOf(path)
    // Contents are compared, because two writes within one tick of the file system's clock have the same time.
    changes.push(() => !isSame(bytes, contentOf(path)))
    const usable = bytes !== undefined && looksWhole(bytes) ? bytes : (accepted?.get(path) ?? bytes)
    if (usable !== undefined) return usable
    // The system's error says why.
    if (isStart) return systemFiles.read(path)
    throw new Error(`${path} is not a readable file`)
  }

  function list(path: string): readonly string[] | undefined {
    const names = systemFiles.list(path)
    changes.push(() => systemFiles.list(path)?.join('/') !== names?.join('/'))
    return names
  }

  return {
    parseWith(parse, accepts) {
      changes.length = 0
      const used = new Map<string, Uint8Array>()
      const parsed = parse({
        list,
        read(path) {
          const bytes = used.get(path) ?? read(path)
          used.set(path, bytes)
          return bytes
        },
      })
      const fresh = [...used].filter(([path]) => accepts(parsed, path))
      accepted = fresh.length === used.size ? used : new Map([...(accepted ?? []), ...fresh])
      return parsed
    },
    haveChanged: () => changes.some((hasChanged) => hasChanged()),
  }
}

function contentOf(path: string): Uint8Array | undefined {
  return orUndefined(() => (statSync(path).isFile() ? systemFiles.read(path) : undefined))
}

function isSame(one: Uint8Array | undefined, other: Uint8Array | undefined): boolean {
  return one === undefined || other === undefined ? one === other : Buffer.compare(one, other) === 0
}

/** A bundle that is cut inside its second certificate would pass as a bundle of one. */
function looksWhole(bytes: Uint8Array): boolean {
  const text = Buffer.from(bytes).toString('latin1')
  const lastBlock = text.lastIndexOf('-----BEGIN ')
  return lastBlock < 0 ? text.trim() !== '' : /-----END [A-Z\d ]+-----/.test(text.slice(lastBlock))
}
