/** Whether `attempt` returns without throwing. */
export function passes(attempt: () => unknown): boolean {
  try {
    attempt()
    return true
  } catch {
    return false
  }
}
