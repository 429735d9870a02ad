/** `FindCoordinators` for a broker that takes only one key in a request. */
import type { ApiRequest, ApiResponse } from '../requests/connection.js'

/** Asks for all keys at once. Keys without an answer are left out, so that the next try asks for fewer. Rejects if none has one. */
export async function findCoordinatorsByKey(
  { keyType, keys }: ApiRequest<'FindCoordinators'>,
  ask: (request: ApiRequest<'FindCoordinator'>) => Promise<ApiResponse<'FindCoordinator'>>,
): Promise<ApiResponse<'FindCoordinators'>> {
  const outcomes = await Promise.allSettled(
    keys.map(async (key) => {
      const { errorCode, node } = await ask({ api: 'FindCoordinator', keyType, key })
      return { key, errorCode, node }
    }),
  )
  const coordinators = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []))
  const [first] = outcomes
  if (coordinators.length === 0 && first?.status === 'rejected') throw first.reason
  return { coordinators }
}
