/** Why a promise of the last release is not kept, by its name in `released.txt`. A release empties the list. */
export const reasons: Readonly<Record<string, string>> = {
  'mandate TraceFields.entity.step': 'Only a fleet with the new option `durable` has the steps `load` and `update`.',
}
