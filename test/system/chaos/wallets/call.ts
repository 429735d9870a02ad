/** One attempt of a call, with its beginning and its answer in the journal. */
import type { Journal } from '../journal.js'
import type { Answer, Attempt } from './workload.js'

/** Shorter than most faults, so a repeat may overtake an attempt that still waits in a pod. */
const timeoutMs = 6_000

/** The port of a pod, or a function that calls from this process. */
export type Route = number | ((attempt: Attempt) => Promise<Answer>)

export async function attemptCall(note: Journal, route: Route, attempt: Attempt): Promise<Answer> {
  note({ event: 'called', ...attempt })
  const answer = await (typeof route === 'number' ? answerOf(route, attempt) : route(attempt)).catch(
    (error: unknown): Answer => ({ result: 'unknown', reason: error instanceof Error ? error.name : String(error) }),
  )
  note({ event: 'answered', id: attempt.id, attempt: attempt.attempt, wallet: attempt.wallet, ...answer })
  return answer
}

async function answerOf(port: number, attempt: Attempt): Promise<Answer> {
  const response = await fetch(`http://127.0.0.1:${port}/${attempt.wallet}`, {
    method: 'POST',
    body: JSON.stringify(attempt),
    signal: AbortSignal.timeout(timeoutMs),
  })
  const text = await response.text()
  if (response.ok) return JSON.parse(text)
  return { result: response.status === 503 ? 'failed' : 'unknown', reason: `HTTP ${response.status}` }
}
