/** The flag that a field stands for: `graceMs` is `--grace-ms`. */
export function flagName(field: string): string {
  return `--${field.replace(/[A-Z]/g, (capital) => `-${capital.toLowerCase()}`)}`
}
