/** Writes the commands that the page offers, so that they work as pasted. It changes no element of the page. */
import { unseen } from './text.js'

/**
 * The flags that lead to the console's cluster; undefined until the console has sent them.
 * @type {readonly string[] | undefined}
 */
let clusterWords

/** @param {readonly string[]} words */
export function setClusterWords(words) {
  clusterWords = words
}

/**
 * Undefined if the line could reach another cluster or another name.
 * @param {string} subcommand
 * @param {readonly string[]} operands
 * @param {string[]} flags Each flag and each value is one word.
 */
export function commandLine(subcommand, operands = [], ...flags) {
  // No argument can hold a NUL, and bash drops it.
  if (clusterWords === undefined || operands.some((one) => one.includes('\0'))) return undefined
  const all = [...flags, ...clusterWords]
  const words = operands.some((one) => one.startsWith('-')) ? [...all, '--', ...operands] : [...operands, ...all]
  return ['mandate', subcommand, ...words.map(shellWord)].join(' ')
}

/**
 * Quotes as `src/base/shell-word.ts` does, which explains the rules. The page is not compiled, so it cannot import
 * that file.
 * @param {string} text
 */
function shellWord(text) {
  if (/^[\w.,:/-]+$/.test(text)) return text
  const quoted = (/** @type {string} */ part) => `'${part.replaceAll("'", `'\\''`)}'`
  if (text.search(unseen) < 0) return quoted(text)
  const octal = (/** @type {string} */ character) =>
    [...new TextEncoder().encode(character)].map((byte) => `\\0${byte.toString(8).padStart(3, '0')}`).join('')
  const body = text.replace(/\n+$/, '')
  const end = text.slice(body.length)
  return `"$(printf %b ${quoted(body.replace(/[\\!]/g, octal).replace(unseen, octal))})"${end && quoted(end)}`
}
