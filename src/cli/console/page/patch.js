/**
 * Brings shown elements up to date with newly made ones. An element that is shown already stays and is changed in
 * place, so an update takes no focus and no selection.
 */

/**
 * @param {Element} parent
 * @param {readonly Node[]} children
 */
export function setChildren(parent, children) {
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map()
  for (const shown of parent.childNodes) unused.set(keyOf(shown), [...(unused.get(keyOf(shown)) ?? []), shown])
  // Equal nodes pair first, so that a new banner does not take the place of one that stays.
  const equals = children.map((child) => {
    const alike = unused.get(keyOf(child)) ?? []
    const index = alike.findIndex((shown) => shown.isEqualNode(child))
    return index < 0 ? undefined : alike.splice(index, 1)[0]
  })
  const nodes = children.map((child, index) => equals[index] ?? patched(unused.get(keyOf(child))?.shift(), child))
  for (const shown of [...unused.values()].flat()) shown.remove()
  arrange(parent, nodes)
}

/**
 * Only nodes with the same key stand for the same thing. A row is known by its `data-key` or else by its header, and a
 * link by its target.
 * @param {Node} node
 */
function keyOf(node) {
  if (!(node instanceof HTMLElement)) return node.nodeName
  const own = node instanceof HTMLTableRowElement ? node.cells[0]?.textContent : node.getAttribute('href')
  return `${node.nodeName} ${node.dataset.key ?? own ?? ''}`
}

/**
 * @param {Node | undefined} shown
 * @param {Node} wanted
 */
function patched(shown, wanted) {
  if (shown instanceof Text && wanted instanceof Text) patchText(shown, wanted.data)
  else if (shown instanceof Element && wanted instanceof Element) {
    for (const name of shown.getAttributeNames()) if (!wanted.hasAttribute(name)) shown.removeAttribute(name)
    for (const { name, value } of wanted.attributes) {
      if (shown.getAttribute(name) === value) continue
      // The page's security policy forbids setting the attribute.
      if (name === 'style' && (shown instanceof HTMLElement || shown instanceof SVGElement)) shown.style.cssText = value
      else shown.setAttribute(name, value)
    }
    setChildren(shown, [...wanted.childNodes])
  }
  return shown ?? wanted
}

/**
 * Replaces only the part that differs, so a selection in front of it or behind it stays.
 * @param {Text} shown
 * @param {string} text
 */
export function patchText(shown, text) {
  const { data } = shown
  const shorter = Math.min(data.length, text.length)
  let [start, end] = [0, 0]
  while (start < shorter && data[start] === text[start]) start += 1
  while (start + end < shorter && data.at(-1 - end) === text.at(-1 - end)) end += 1
  shown.replaceData(start, data.length - start - end, text.slice(start, text.length - end))
}

/**
 * A node that is moved loses focus and selection, so the others are moved around the one that has them.
 * @param {Element} parent
 * @param {readonly Node[]} nodes
 */
function arrange(parent, nodes) {
  const selection = getSelection()
  const used = selection?.isCollapsed === false ? selection.anchorNode : document.activeElement
  const fixed = nodes.findIndex((node) => node.contains(used))
  let next = parent.firstChild
  for (const [index, node] of nodes.entries()) {
    if (index === fixed || node === next) next = node.nextSibling
    else parent.insertBefore(node, next)
  }
}
