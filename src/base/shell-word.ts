/** A terminal acts on these even inside quotes. */
const unseen = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu

/** Quotes a text, if a POSIX shell would not read it as one word. */
export function shellWord(text: string): string {
  if (/^[\w.,:=/-]+$/.test(text)) return text
  const quoted = `'${text.replaceAll("'", `'\\''`)}'`
  return quoted.replace(unseen, (character) => `'$'${encodeURIComponent(character).replaceAll('%', '\\x')}''`)
}
