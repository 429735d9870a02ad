// A controller that names its term in each request to `http-target.mjs`.

/** Resolves with false if the target refused the term. */
export async function setValve(leadership, url, position) {
  const response = await fetch(url, {
    method: 'PUT',
    headers: { 'mandate-term': String(leadership.term) },
    body: position,
    signal: AbortSignal.timeout(60_000),
  })
  const answer = await response.text()
  if (!response.ok && response.status !== 409) throw new Error(`${url} answered ${response.status}: ${answer}`)
  return response.ok
}
