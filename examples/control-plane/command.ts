// What a command is, and the two topics through which it passes.

export interface Command {
  /** The caller chooses it, and repeats it in each retry. */
  readonly id: string
  readonly device: string
  readonly action: string
}

/** Every replica writes here what callers ask for, so a retried command is here twice. */
export const requestsTopic = 'command-requests'
/** Only the leader writes here, and each command once. */
export const commandsTopic = 'commands'

export interface CommandRecord {
  readonly key: string
  readonly value: string
  readonly headers: { readonly id: string }
}

export function recordOf({ id, device, action }: Command): CommandRecord {
  return { key: device, value: action, headers: { id } }
}

/** The command in the body of a request, or a sentence that says what is wrong. */
export function parseCommand(body: Uint8Array, devices: readonly string[]): Command | string {
  let json: unknown
  try {
    json = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(body))
  } catch {
    return 'The body must be JSON in UTF-8, such as {"id":"c1","device":"pump","action":"open"}'
  }
  if (typeof json !== 'object' || json === null || Array.isArray(json)) return 'The body must be a JSON object'
  const { id, device, action, ...others }: Record<string, unknown> = { ...json }
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) return `The field ${JSON.stringify(unknown)} is unknown; send id, device and action`
  if (typeof id !== 'string' || !/^[\w.:-]{1,64}$/.test(id)) {
    return 'id must be a string of 1 to 64 letters, digits or _ . : -, such as a UUID'
  }
  if (typeof device !== 'string' || !devices.includes(device)) return `device must be one of ${devices.join(', ')}`
  if (typeof action !== 'string' || action === '') return 'action must be a string that is not empty'
  return { id, device, action }
}
