/**
 * Recognises a handler that commits a batch's offsets after each message. Pure.
 *
 * Its first commit covers the whole batch, so a failure after it skips the remaining messages. That handler is sound
 * with batches of one message. It shows by its *repeats*, which are the commits of a batch that is committed already.
 * A handler that repeats as often for one message as for several would gain nothing from smaller batches.
 */

export interface CommitHabit {
  /** The most repeats in a batch of one message. */
  readonly repeatsOfOne: number
  /** The most repeats in a batch of several messages. */
  readonly repeatsOfSeveral: number
  /** How many batches of several messages the handler has got. */
  readonly tries: number
  /** Whether it has come to the end of such a batch. */
  readonly isShown: boolean
}

export const unknownHabit: CommitHabit = { repeatsOfOne: 0, repeatsOfSeveral: 0, tries: 0, isShown: false }

/** A handler that leaves its loop in each batch never shows its habit, and must not stay at two messages. */
const maxTries = 3

export function commitsPerMessage({ repeatsOfOne, repeatsOfSeveral }: CommitHabit): boolean {
  return repeatsOfSeveral > repeatsOfOne
}

/** The most messages of the next batch. `isFitted` means that the library chooses the size, and not the user. */
export function limitOf(habit: CommitHabit, isFitted: boolean): number {
  if (commitsPerMessage(habit)) return 1
  // Two messages are the fewest that show the habit, and put only one at risk.
  return isFitted && !habit.isShown && habit.tries < maxTries ? 2 : Number.POSITIVE_INFINITY
}

/** The handler gets a batch of so many messages. */
export function habitAfterBatch(habit: CommitHabit, messages: number): CommitHabit {
  return messages > 1 ? { ...habit, tries: habit.tries + 1 } : habit
}

/** The handler has repeated the commit of its batch so often. `hasRecords` means that some repeat had records. */
export function habitAfterRepeat(
  habit: CommitHabit,
  messages: number,
  repeats: number,
  hasRecords: boolean,
): CommitHabit {
  if (messages === 1) return { ...habit, repeatsOfOne: Math.max(habit.repeatsOfOne, repeats) }
  // A sound handler may now and then commit again without records, so that counts only at first.
  if (!hasRecords && habit.isShown) return habit
  return { ...habit, repeatsOfSeveral: Math.max(habit.repeatsOfSeveral, repeats) }
}

/** The handler has asked for the next batch, after one of so many messages. */
export function habitAfterHandling(habit: CommitHabit, messages: number): CommitHabit {
  return messages > 1 ? { ...habit, isShown: true } : habit
}
