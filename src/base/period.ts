/** Reads a length of time that people write, such as `90m`. */
const unitMs: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** 0 unless the text is a whole number with the unit s, m, h or d. */
export function periodMs(text: string): number {
  const [, count = '0', unit = ''] = /^(\d{1,7})([smhd])$/.exec(text) ?? []
  return Number(count) * (unitMs[unit] ?? 0)
}
