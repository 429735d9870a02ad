/** Why a promise of the last release is not kept, by its name in `released.txt`. A release empties the list. */
export const reasons: Readonly<Record<string, string>> = {
  'mandate/fleet DurableOptions.receive()':
    'It still takes void. Its type is now a union of two functions, and the report shows only the promise of their results.',
}
