/** Keeps a secret that was typed in the wrong place out of error messages, which often end up in logs. */

const secretName = /(?:pass(?:word|wd|phrase)?|pwd|secret|token|credentials?|[._-]key|\.pem|jaas\.config|user\.info)/
/** What comes right before a secret: the name of its setting, the user of a URL, or the first line of a key. */
const beforeSecret = new RegExp(
  String.raw`${secretName.source}["']?\s*[=:]\s*|(?:^-*|\.)password\s+|:\/\/[^/:@]*:(?=.*@)|PRIVATE KEY-----`,
  'i',
)

export function mayHoldSecret(text: string): boolean {
  return beforeSecret.test(text)
}

/** `message` with `...` in place of each secret in `words`. The message may quote a word as JSON, or cut it short. */
export function withoutSecrets(message: string, words: readonly string[]): string {
  const forms = words.flatMap((word) => {
    const match = beforeSecret.exec(word)
    if (match === null) return []
    const [before, secret] = [match[0], word.slice(match.index + match[0].length)]
    return [
      { before, secret },
      { before: asInJson(before), secret: asInJson(secret) },
    ]
  })
  let shown = ''
  for (let at = 0; at < message.length; ) {
    const lengths = forms.map(({ before, secret }) =>
      message.endsWith(before, at) ? sharedLength(message.slice(at), secret) : 0,
    )
    const hidden = Math.max(0, ...lengths)
    shown += hidden === 0 ? message[at] : '...'
    at += hidden || 1
  }
  return shown
}

/** The same for a message of commander. It quotes an unknown flag with its value, which may be a secret by any name. */
export function withoutFlagSecrets(message: string, words: readonly string[]): string {
  const unknownFlag = /(?<=^error: unknown option ')(--[\w.-]*[^\w.-]|-[^-]).+(?=')/s
  return unknownFlag.test(message) ? message.replace(unknownFlag, '$1...') : withoutSecrets(message, words)
}

/** The length of the start that both texts have in common. */
export function sharedLength(one: string, other: string): number {
  let length = 0
  while (length < one.length && one[length] === other[length]) length++
  return length
}

function asInJson(text: string): string {
  return JSON.stringify(text).slice(1, -1)
}
