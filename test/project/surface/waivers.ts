/** Promises of the last release that the comparison calls broken, although programs keep working. A release empties the list. */
import type { Waiver } from './waiver-check.js'

export const waivers: readonly Waiver[] = []
