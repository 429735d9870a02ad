/** Why a promise of the last release is not kept, by its name in `released.txt`. A release empties the list. */
export const reasons: Readonly<Record<string, string>> = {}
