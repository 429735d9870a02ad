/** Tables that are filled again and again. */
import { cell, make } from './overview.js'
import { setChildren } from './patch.js'

export { setChildren }

/**
 * Narrow screens show a table as blocks, and browsers then forget its roles.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {string} role
 * @param {(Node | string)[]} children
 */
export function tablePart(tag, role, ...children) {
  const element = make(tag)
  element.setAttribute('role', role)
  element.append(...children)
  return element
}

/**
 * The first cell of a row is its header.
 * @param {HTMLElement} table
 * @param {readonly string[]} columns
 * @param {readonly (readonly (Node | string | undefined)[])[]} rows
 */
export function fillTable(table, columns, rows) {
  const head = tablePart('tr', 'row', ...columns.map((name) => tablePart('th', 'columnheader', name)))
  const body = rows.map((contents) => {
    const cells = contents.map((content, index) => {
      const element =
        index === 0 ? tablePart('th', 'rowheader') : cell(columns[index] ?? '', content ? 'number' : 'none')
      element.append(content ?? '–')
      return element
    })
    return tablePart('tr', 'row', ...cells)
  })
  setChildren(table, [tablePart('thead', 'rowgroup', head), tablePart('tbody', 'rowgroup', ...body)])
  table.hidden = rows.length === 0
}
