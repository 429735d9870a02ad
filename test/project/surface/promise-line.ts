/**
 * One promise of the public surface: a name, which way its values go, and their type in TypeScript.
 *
 * `gives` is what a program gets from mandate, `takes` is what it may hand over. As text a promise is one line, such as
 * `mandate AcquireOptions.leaseMs takes number | undefined`; what may be left out takes `undefined`.
 */
export type Way = 'gives' | 'takes' | 'gives and takes'

export interface PromiseLine {
  readonly name: string
  readonly way: Way
  readonly type: string
  /** A member without `?`, which must be written even if it may be `undefined`. Its line then ends with `(required)`. */
  readonly isRequired?: boolean
}

export function given(name: string, type: string): PromiseLine {
  return { name, way: 'gives', type }
}

/** Promises by their names. */
export type Report = ReadonlyMap<string, PromiseLine>

/** What the line is a member, a parameter or a result of. */
export function ownerOf(name: string): string {
  return name.replace(/(\.\[Symbol\.\w+\]|\.[^.()]+|\(\d*\)|\[[a-z]+\])$/, '')
}

/** `place{kind}` is one variant of the union at `place`. The result is undefined for any other place. */
export function unionPlaceOf(variant: string): string | undefined {
  return /^(.*)\{[^{]*\}$/.exec(variant)?.[1]
}

/** The places whose members, parameters or results the report lists. */
export function placesIn(report: Report): ReadonlySet<string> {
  const owners = [...report.keys()].filter((name) => ownerOf(name) !== name).map(ownerOf)
  return new Set(owners.flatMap((owner) => [owner, unionPlaceOf(owner) ?? owner]))
}

function allowsUndefined(type: string): boolean {
  return type === 'unknown' || type.split(' | ').includes('undefined')
}

export function mayBeLeftOut({ type, isRequired }: PromiseLine): boolean {
  return isRequired !== true && allowsUndefined(type)
}

export function toText({ name, way, type, isRequired }: PromiseLine): string {
  return `${name} ${way} ${type}${isRequired === true && allowsUndefined(type) ? ' (required)' : ''}`
}

/** The promises of a report, by name. @throws for a line that is none. */
export function parseReport(text: string): Report {
  const lines = text.split('\n').filter((line) => line !== '')
  return reportOf(lines.map(parseLine))
}

export function reportOf(lines: readonly PromiseLine[]): Report {
  return new Map(lines.map((line) => [line.name, line]))
}

function parseLine(line: string): PromiseLine {
  const [, name, way, type, mark] = /^(.+?) (gives and takes|gives|takes) (.+?)( \(required\))?$/.exec(line) ?? []
  if (name === undefined || way === undefined || type === undefined) throw new Error(`This line is no promise: ${line}`)
  return { name, way: way as Way, type, isRequired: mark !== undefined }
}
