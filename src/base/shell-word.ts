/** A terminal acts on these even inside quotes. */
const unseen = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u
/** `printf` reads backslashes, and an interactive bash reads `!` inside double quotes. */
const escaped = new RegExp(`${unseen.source}|[\\\\!]`, 'gu')

const quoted = (text: string): string => `'${text.replaceAll("'", `'\\''`)}'`

/** Quotes a text, if a POSIX shell would not read it as one word. */
export function shellWord(text: string): string {
  if (/^[\w.,:=/-]+$/.test(text)) return text
  if (!unseen.test(text)) return quoted(text)
  // dash has no `$'...'`. A substitution drops newlines at its end, so those stand behind it.
  const body = text.replace(/\n+$/, '')
  const end = text.slice(body.length)
  return `"$(printf %b ${quoted(body.replace(escaped, octal))})"${end && quoted(end)}`
}

function octal(character: string): string {
  return [...new TextEncoder().encode(character)].map((byte) => `\\0${byte.toString(8).padStart(3, '0')}`).join('')
}
