/** Why a promise of the last release is not kept, by its name in `released.txt`. A release empties the list. */
const found = 'The fleet exists, and the 404 was wrong: the console had not yet looked for new topics.'
const narrowed = 'A further type parameter narrows the input in giveUp. Its default gives the released type.'
const ofTurn =
  'The library makes each turn. A test that builds one by hand still runs, and the changelog names its new type.'

export const reasons: Readonly<Record<string, string>> = {
  'console /api/fleet/messages?fleet=seats&entity=a1': found,
  'console /api/fleet/messages?fleet=seats&entity=a1.error': found,
  'mandate/entities EntityOptions.methods': narrowed,
  'mandate/entities EntityOptions.retry': narrowed,
  'mandate/entities defineEntity(1)': narrowed,
  'mandate/entities MethodTurn.of': ofTurn,
  'mandate/entities MethodTurn.postpone': ofTurn,
  'mandate/entities MethodTurn.retryNow': ofTurn,
}
