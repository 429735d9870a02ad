/** The differences between releases that are intended, each with its reason. */
import type { Intended } from './judge.js'

export const intended: readonly Intended[] = []
