/** How often each fault was injected and each interesting state was reached. */
export class Counts {
  readonly #counts = new Map<string, number>()

  note(what: string, times = 1): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + times)
  }

  of(what: string): number {
    return this.#counts.get(what) ?? 0
  }

  add(other: Counts): void {
    for (const [what, times] of other.#counts) this.note(what, times)
  }

  get entries(): readonly (readonly [string, number])[] {
    return [...this.#counts].sort(([one], [other]) => (one < other ? -1 : 1))
  }

  static of(entries: readonly (readonly [string, number])[]): Counts {
    const counts = new Counts()
    for (const [what, times] of entries) counts.note(what, times)
    return counts
  }
}
