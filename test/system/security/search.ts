/** Searches any value for a secret, as deeply as a logger or an error tracker could print it. */

/** The paths in `root` at which one of the secrets stands: as text, as bytes, or in a usual encoding. */
export function placesOf(secrets: Iterable<string>, root: unknown): readonly string[] {
  const forms = [...secrets].flatMap(formsOf)
  const places: string[] = []
  const seen = new Set<object>()
  function visit(value: unknown, path: string): void {
    if (typeof value === 'string') {
      if (forms.some((form) => value.includes(form))) places.push(path)
    } else if (value instanceof Uint8Array) visit(Buffer.from(value).toString(), path)
    else if (typeof value === 'object' && value !== null && !seen.has(value)) {
      seen.add(value)
      if (value instanceof Map || value instanceof Set) visit([...value], path)
      for (const key of Reflect.ownKeys(value)) {
        visit(key, path)
        visit(Reflect.get(value, key), `${path}/${String(key)}`)
      }
    }
  }
  visit(root, '')
  return places
}

function formsOf(secret: string): readonly string[] {
  const bytes = Buffer.from(secret)
  // Within a longer message, Base64 may begin a group at any of the first three bytes. The last group depends on what follows.
  const base64 = [0, 1, 2].map((skipped) => bytes.subarray(skipped).toString('base64').slice(0, -4))
  const escaped = [JSON.stringify(secret).slice(1, -1), encodeURIComponent(secret)]
  const forms = new Set([secret, ...escaped, ...base64, bytes.toString('hex'), bytes.join(',')])
  // Shorter ones could match by chance.
  return [...forms].filter((form) => form.length >= secret.length)
}
