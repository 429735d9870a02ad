/** Finds the lists of allowed settings in a broker's refusal of a topic. Each service has its own wording. */

const name = /[a-z]+(?:\.[a-z]+)+/g
/** Names with nothing between them but spaces, quotes, commas, dashes, "and" and "or". */
const list = new RegExp(`${name.source}(?:(?:[\\s,'"\`*-]|\\b(?:and|or)\\b)+${name.source})*`, 'g')
const clauseEnd = /[.;,]\s|[()]|\bbut\b/

const allows = /\b(?:only|allow|permit|support|accept|valid|alterable|editable|configurable|whitelist)/i
const forbids = /n't|\b(?:not|cannot|never|no|un[a-z]+(?:ed|able)|unknown|invalid|illegal)\b|disallow|forbid|read.only/i
const refuses = /\b(?:refus|reject|denied|prohibit|restricted\b(?! to)|violat)/i
/** These words negate the name before them, and not the list that follows. */
const isOutside = /\bnot (?:in|on|one of|among)\b|\b(?:other than|except)\b/i
const isAboutValues = /\d|\b(?:values?|range|minimum|maximum)\b/i

/** The settings that `message` lists as allowed, and the text without those lists. `given` are those of the request. */
export function splitAllowed(
  message: string,
  given: readonly string[],
): { readonly allowed: ReadonlySet<string>; readonly rest: string } {
  const allowed = new Set<string>()
  const between = message.split(list)
  let index = 0
  const rest = message.replace(list, (text) => {
    const before = between[index]?.split(clauseEnd).at(-1) ?? ''
    index += 1
    const after = between[index]?.split(clauseEnd)[0]?.split('\n')[0] ?? ''
    const names: readonly string[] = text.match(name) ?? []
    if (!isAllowedList(names, before, after, given)) return text
    for (const one of names) allowed.add(one)
    return ''
  })
  return { allowed, rest }
}

/** `before` and `after` are the words of the same clause. */
function isAllowedList(names: readonly string[], before: string, after: string, given: readonly string[]): boolean {
  if (names.length === 1) return /\bonly\W+$/i.test(before) && !forbids.test(`${before} ${after}`)
  if (isOutside.test(before)) return true
  // In "Invalid config: only a and b may be set", the words before "only" are about another setting.
  const words = `${before.replace(/^.*[:\n]\s*(?=\w)/s, '')} ${after}`
  if (forbids.test(words) || refuses.test(words) || isAboutValues.test(words)) return false
  // A list of what was refused has only settings of the request.
  return allows.test(words) || names.some((one) => !given.includes(one))
}
