/** Translates Java's regular expressions. Ajv compiles with the flag `u`, which refuses much that Java takes. */
import { passes } from '../../base/passes.js'

/** What may stand between brackets, by the name in `\p{…}`. */
const posixClasses: Readonly<Record<string, string>> = {
  ...{ Lower: 'a-z', Upper: 'A-Z', Alpha: 'a-zA-Z', Digit: '0-9', Alnum: 'a-zA-Z0-9', XDigit: '0-9a-fA-F' },
  ...{ Punct: '!-\\/:-@\\[-`{-~', Graph: '!-~', Print: ' -~', Blank: ' \\t', Space: ' \\t-\\r' },
  Cntrl: '\\x00-\\x1f\\x7f',
}
const horizontal = '\\t\\p{Zs}\\u180e'
const vertical = '\\n-\\r\\x85\\u2028\\u2029'
const escapes: Readonly<Record<string, string>> = {
  ...{ A: '(?<![^])', z: '(?![^])', Z: '(?=(?:\\r\\n|[\\n\\r])?(?![^]))', R: `(?:\\r\\n|[${vertical}])` },
  ...{ h: `[${horizontal}]`, H: `[^${horizontal}]`, v: `[${vertical}]`, V: `[^${vertical}]` },
}
const controls: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f', a: '\x07', e: '\x1b' }

/** A pattern that JavaScript compiles stays as it is. */
export function javaScriptPattern(pattern: string): string {
  if (compiles(pattern)) return pattern
  const translated = new Translation(pattern).whole()
  // Ajv's error then shows the pattern of the schema.
  return compiles(translated) ? translated : pattern
}

function compiles(pattern: string): boolean {
  return passes(() => new RegExp(pattern, 'u'))
}

class Translation {
  #rest: string
  /** The inline flags of each open group, the innermost last. */
  readonly #flags = ['']

  constructor(pattern: string) {
    this.#rest = pattern.replace(/\\Q(.*?)(?:\\E|$)|\\./gs, (all, quoted?: string) =>
      quoted === undefined ? all : Array.from(quoted, (character) => `\\x{${hexOf(character)}}`).join(''),
    )
  }

  whole(): string {
    let result = ''
    while (this.#rest !== '') result += this.#next()
    return result
  }

  #take(token: RegExp): RegExpExecArray | null {
    const match = token.exec(this.#rest)
    if (match) this.#rest = this.#rest.slice(match[0].length)
    return match
  }

  #has(flag: string): boolean {
    return this.#flags.at(-1)?.includes(flag) ?? false
  }

  #next(): string {
    if (this.#has('x') && this.#take(/^(\s|#.*)/)) return ''
    // JavaScript has no possessive quantifier and no atomic group. The greedy forms accept all that those accept.
    const quantifier = this.#take(/^((?:[*+?]|\{\d+(?:,\d*)?\})\??)\+?/)
    if (quantifier) return quantifier[1] ?? ''
    const flags = this.#take(/^\(\?([imsux]*)(?:-([imsux]+))?([:)])/)
    if (flags) {
      const [, on, off = '', end] = flags
      const outer = end === ')' ? this.#flags.pop() : this.#flags.at(-1)
      this.#flags.push(`${outer}${on}`.replace(new RegExp(`[${off}]`, 'g'), ''))
      return end === ')' ? '' : '(?:'
    }
    const group = this.#take(/^\((\?(<?[=!]|>|<\w+>))?/)
    if (group) this.#flags.push(this.#flags.at(-1) ?? '')
    if (group) return group[0].replace('?>', '?:')
    if (this.#take(/^\[/)) return this.#characterClass()
    const [syntax] = this.#take(/^([|).^$]|\\[1-9]|\\k<\w+>)/) ?? []
    if (syntax === ')') this.#flags.pop()
    if (syntax === '.' && this.#has('s')) return '[^]'
    if (syntax === '^' && this.#has('m')) return '(?<!.)'
    if (syntax === '$' && this.#has('m')) return '(?!.)'
    return syntax ?? this.#namedSet() ?? this.#range(this.#character())
  }

  /** Java's classes nest and intersect. Each member becomes a lookahead, so that no character matches in two ways. */
  #characterClass(): string {
    const isNegated = this.#take(/^\^/) !== null
    const operands: string[][] = [[]]
    do {
      if (this.#take(/^&&/)) operands.push([])
      else operands.at(-1)?.push(this.#take(/^\[/) ? this.#characterClass() : (this.#namedSet() ?? this.#member()))
    } while (this.#rest !== '' && !this.#take(/^\]/))
    const all = operands.map((members) => `(?=${members.join('|')})`).join('')
    return `(?:${isNegated ? `(?!${all})` : all}[^])`
  }

  #member(): string {
    const first = this.#character()
    return this.#range(first, this.#take(/^-(?![[\]]|\\[dDsSwWpP])/) ? this.#character() : first)
  }

  #range(first: string, last = first): string {
    const span = (from: string, to: string): string => `\\u{${hexOf(from)}}-\\u{${hexOf(to)}}`
    let members = span(first, last)
    if (this.#has('i')) {
      const letters = [...'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ', ...(this.#has('u') ? [first] : [])]
      const within = letters.filter((letter) => letter >= first && letter <= last)
      for (const other of within.flatMap((letter) => [letter.toLowerCase(), letter.toUpperCase()])) {
        members += span(other, other)
      }
    }
    return `[${members}]`
  }

  /** An escape that is not one character. A letter without a translation is kept, for JavaScript to take or refuse. */
  #namedSet(): string | undefined {
    const property = this.#take(/^\\([pP])(?:\{(?:Is)?([\w=]+)\}|(\w))/)
    if (property) {
      const [, sign, long, short] = property
      const name = long ?? short ?? ''
      const ofUnicode = compiles(`\\p{${name}}`) ? `\\p{${name}}` : `\\p{Script=${name.replace(/^script=/, '')}}`
      const posix = property[0].includes('{Is') ? undefined : posixClasses[name]
      return `[${sign === 'P' ? '^' : ''}${posix ?? ofUnicode}]`
    }
    const [all, letter = ''] = this.#take(/^\\(c.|(?![tnrfaexu])[a-zA-Z])/) ?? []
    return escapes[letter] ?? all
  }

  #character(): string {
    const hex = this.#take(/^\\(?:x\{(\p{AHex}+)\}|x(\p{AHex}{2})|u(\p{AHex}{4}))/u)
    if (hex) return String.fromCodePoint(Number.parseInt(hex.slice(1).join(''), 16))
    const octal = this.#take(/^\\0([0-3]?[0-7]{1,2})/)
    if (octal) return String.fromCodePoint(Number.parseInt(octal[1] ?? '', 8))
    const [, backslash, character = '\0'] = this.#take(/^(\\?)(.)/su) ?? []
    return (backslash && controls[character]) || character
  }
}

function hexOf(character: string): string {
  return (character.codePointAt(0) ?? 0).toString(16)
}
