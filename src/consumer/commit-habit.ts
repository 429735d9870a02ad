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
  /** The most repeats in a batch of several messages, of those that count. */
  readonly repeatsOfSeveral: number
  /** The fewest messages that show the habit. Infinite once the handler has come to the end of such a batch. */
  readonly probe: number
  /** How many batches of several messages the handler has got since `probe` was set. */
  readonly tries: number
}

export const unknownHabit: CommitHabit = { repeatsOfOne: 0, repeatsOfSeveral: 0, probe: 2, tries: 0 }

/** A program that takes one batch in each term never shows its habit, and must not stay at two messages. */
const maxTries = 3

export function commitsPerMessage({ repeatsOfOne, repeatsOfSeveral }: CommitHabit): boolean {
  return repeatsOfSeveral > repeatsOfOne
}

/** The most messages of the next batch. `isFitted` means that the library chooses the size, and not the user. */
export function limitOf(habit: CommitHabit, isFitted: boolean): number {
  if (commitsPerMessage(habit)) return 1
  return isFitted && habit.tries < maxTries ? habit.probe : Infinity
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
  const counted = { ...habit, repeatsOfSeveral: Math.max(habit.repeatsOfSeveral, repeats) }
  if (hasRecords) return counted
  // A sound handler may commit again without records. So those repeats count only at first, if each message has one.
  if (habit.probe === Infinity || repeats < messages - 1 || repeats <= habit.repeatsOfOne) return habit
  // One repeat may be a last commit for the whole batch, and three messages tell the two apart.
  return repeats > 1 ? counted : { ...habit, probe: 3, tries: 0 }
}

/** The handler has come to the end of a batch of so many messages. */
export function habitAfterHandling(habit: CommitHabit, messages: number): CommitHabit {
  return messages >= habit.probe ? { ...habit, probe: Infinity } : habit
}
