/** The highest of some measured values since any past moment, in little memory. */

/** Random values leave far fewer peaks. */
const maxPeaks = 64

export class Peaks {
  /** Each value that is higher than all later ones, the oldest first. */
  readonly #peaks: { readonly at: number; readonly value: number }[] = []

  /** `at` must not fall from one call to the next. */
  track(at: number, value: number): void {
    while ((this.#peaks.at(-1)?.value ?? Number.POSITIVE_INFINITY) <= value) this.#peaks.pop()
    if (this.#peaks.push({ at, value }) > maxPeaks) this.#peaks.shift()
  }

  /** 0 if nothing was tracked after `at`. */
  after(at: number): number {
    return this.#peaks.find((peak) => peak.at > at)?.value ?? 0
  }
}
