/** Seeded pairs of Avro schemas: a random one, and what a few changes make of it. Some changes are not compatible. */
import fc from 'fast-check'

interface Field {
  readonly name: string
  readonly type: Node
  readonly aliases?: readonly string[]
  readonly hasDefault: boolean
}

interface Named {
  /** The same in both schemas. */
  readonly key: number
  readonly name: string
  readonly aliases?: readonly string[]
}

type Node =
  | { readonly kind: 'primitive'; readonly type: string; readonly attributes?: object }
  | { readonly kind: 'array' | 'map'; readonly of: Node }
  | { readonly kind: 'union'; readonly branches: readonly Node[] }
  | { readonly kind: 'recursion'; readonly key: number }
  | (Named & { readonly kind: 'record'; readonly fields: readonly Field[] })
  | (Named & { readonly kind: 'enum'; readonly symbols: readonly string[]; readonly hasDefault: boolean })
  | (Named & { readonly kind: 'fixed'; readonly size: number })

const primitiveDefaults: Readonly<Record<string, unknown>> = {
  ...{ null: null, boolean: true, int: -7, long: 7, float: 0.5, double: 2.25, string: 'é', bytes: '\u00c3\u00a9' },
}
const promoted: Readonly<Record<string, readonly string[]>> = {
  ...{ int: ['long', 'float', 'double'], long: ['float', 'double'], float: ['double'] },
  ...{ string: ['bytes'], bytes: ['string'] },
}
/** Both numbers have one unit, because the codec refuses a change of unit and Java does not. */
const logicalTypes: Readonly<Record<string, string>> = { int: 'time-millis', long: 'timestamp-millis', string: 'uuid' }
const namespaces = ['a', 'a', 'a', 'b.c', 'my-db.public.1t']

export function evolvedPair(seed: number): { readonly writer: unknown; readonly reader: unknown } {
  const source = new Source(seed)
  const first = source.chance(0.85) ? source.record(0, []) : source.union([source.node(1, []), source.node(1, [])])
  const second = source.evolved(first)
  const [writer, reader] = source.chance(0.7) ? [first, second] : [second, first]
  return { writer: source.json(writer, new Map()), reader: source.json(reader, new Map()) }
}

class Source {
  readonly #numbers: readonly number[]
  #drawn = 0
  #keys = 0

  constructor(seed: number) {
    this.#numbers = fc.sample(fc.noBias(fc.nat(999_999)), { seed, numRuns: 499 })
  }

  below(count: number): number {
    return (this.#numbers[this.#drawn++ % this.#numbers.length] ?? 0) % count
  }

  chance(share: number): boolean {
    return this.below(1_000) < share * 1_000
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)] as Item
  }

  shuffled<Item>(items: readonly Item[]): readonly Item[] {
    const rest = [...items]
    return items.flatMap(() => rest.splice(this.below(rest.length), 1))
  }

  named(): Named {
    const key = this.#keys++
    return { key, name: `${this.pick(namespaces)}.T${key}` }
  }

  primitive(type = this.pick(Object.keys(primitiveDefaults))): Node {
    const attributes = this.pick([{ 'connect.name': 'x' }, { logicalType: logicalTypes[type] }])
    return { kind: 'primitive', type, ...(this.chance(0.3) && { attributes }) }
  }

  /** `around` are the keys of the records that hold the node. */
  node(depth: number, around: readonly number[]): Node {
    const inner = (): Node => this.node(depth + 1, around)
    const choice = depth > 3 ? 0 : this.below(14)
    if (choice === 4) return { kind: this.pick(['array', 'map']), of: inner() }
    if (choice === 5) return { kind: 'enum', ...this.named(), symbols: ['A', 'B', 'Ç'], hasDefault: this.chance(0.5) }
    if (choice === 6) return { kind: 'fixed', ...this.named(), size: this.below(3) }
    if (choice === 7 || choice === 8) return this.record(depth, around)
    if (choice === 9) return this.union([this.primitive('null'), inner()])
    if (choice === 10) return this.union([inner(), inner(), inner()])
    if (choice === 11) return this.union([this.record(depth + 1, around), this.record(depth + 1, around)])
    if (choice !== 12 || around.length === 0) return this.primitive()
    const of: Node = { kind: 'recursion', key: this.pick(around) }
    return this.chance(0.5) ? { kind: 'array', of } : this.union([this.primitive('null'), of])
  }

  record(depth: number, around: readonly number[]): Node {
    const named = this.named()
    const names = ['id', 'to', 'note', this.chance(0.1) ? 'größe' : 'size'].filter(() => this.chance(0.65))
    const field = (name: string): Field => ({
      name,
      type: this.node(depth + 1, [...around, named.key]),
      hasDefault: this.chance(0.4),
    })
    return { kind: 'record', ...named, fields: names.map(field) }
  }

  union(nodes: readonly Node[]): Node {
    const flat = nodes.flatMap((node) => (node.kind === 'union' ? node.branches : [node]))
    const keyOf = (node: Node): unknown => ('key' in node ? node.key : 'type' in node ? node.type : node.kind)
    const branches = [...new Map(flat.map((node) => [keyOf(node), node])).values()]
    // Null stays before a recursion, so that a value and a default can end.
    if (!branches.some(({ kind }) => kind === 'recursion')) return { kind: 'union', branches: this.shuffled(branches) }
    return { kind: 'union', branches: [this.primitive('null'), ...branches.filter((each) => keyOf(each) !== 'null')] }
  }

  evolved(node: Node): Node {
    if (node.kind === 'recursion') return node
    if (this.chance(0.02)) return this.node(2, [])
    const changed = this.changed(node)
    return this.chance(0.1) ? this.union([changed, this.node(3, [])]) : changed
  }

  changed(node: Node): Node {
    switch (node.kind) {
      case 'recursion':
        return node
      case 'primitive':
        return this.primitive(this.chance(0.3) ? this.pick(promoted[node.type] ?? [node.type]) : node.type)
      case 'array':
      case 'map':
        return { ...node, of: this.evolved(node.of) }
      case 'union': {
        if (node.branches.some(({ kind }) => kind === 'recursion')) return this.union(node.branches)
        if (this.chance(0.15)) return this.evolved(this.pick(node.branches))
        if (this.chance(0.3)) return { ...node, branches: node.branches.map((branch) => this.renamed(branch)) }
        return this.union(
          node.branches.filter((_, at) => at === 0 || this.chance(0.85)).map((each) => this.evolved(each)),
        )
      }
      case 'enum': {
        const symbols = this.shuffled([...node.symbols, 'E']).slice(this.below(3))
        return { ...this.renamed(node), symbols, hasDefault: this.chance(0.5) }
      }
      case 'fixed':
        return { ...this.renamed(node), size: node.size + Number(this.chance(0.1)) }
      case 'record': {
        const kept = node.fields.filter(() => this.chance(0.85)).map((field) => this.changedField(field))
        const added = this.chance(0.4) ? [{ name: 'added', type: this.node(2, []), hasDefault: this.chance(0.9) }] : []
        return { ...this.renamed(node), fields: this.shuffled([...kept, ...added]) }
      }
    }
  }

  changedField(field: Field): Field {
    const renamed = this.chance(0.15) && { name: `${field.name}2`, aliases: this.chance(0.8) ? [field.name] : [] }
    return { ...field, ...renamed, type: this.evolved(field.type), hasDefault: this.chance(0.6) }
  }

  renamed<Some extends Node>(node: Some): Some {
    if (!('name' in node) || this.chance(0.7)) return node
    const name = this.pick([`moved.T${node.key}`, `${node.name}New`])
    return { ...node, name, aliases: this.chance(0.5) ? [node.name] : [] }
  }

  /** `names` are those of the records around the node. */
  json(node: Node, names: ReadonlyMap<number, string>): unknown {
    if (node.kind === 'primitive') return node.attributes ? { type: node.type, ...node.attributes } : node.type
    if (node.kind === 'recursion') return names.get(node.key)
    if (node.kind === 'union') return node.branches.map((branch) => this.json(branch, names))
    if (!('name' in node))
      return { type: node.kind, [node.kind === 'map' ? 'values' : 'items']: this.json(node.of, names) }
    const head = { type: node.kind, name: node.name, aliases: node.aliases }
    if (node.kind === 'fixed') return { ...head, size: node.size }
    if (node.kind === 'enum')
      return { ...head, symbols: node.symbols, ...(node.hasDefault && { default: node.symbols[0] }) }
    const within = new Map([...names, [node.key, node.name]])
    const fields = node.fields.map(({ name, aliases, type, hasDefault }) => ({
      ...{ name, aliases, type: this.json(type, within) },
      ...(hasDefault && { default: this.defaultOf(type) }),
    }))
    return { ...head, fields }
  }

  defaultOf(node: Node): unknown {
    switch (node.kind) {
      case 'primitive':
        return primitiveDefaults[node.type]
      case 'array':
        return JSON.stringify(node).includes('recursion') ? [] : [this.defaultOf(node.of)]
      case 'map':
        return JSON.stringify(node).includes('recursion') ? {} : { key: this.defaultOf(node.of) }
      case 'enum':
        return node.symbols.at(-1)
      case 'fixed':
        return 'x'.repeat(node.size)
      case 'record':
        return Object.fromEntries(node.fields.map(({ name, type }) => [name, this.defaultOf(type)]))
      case 'recursion':
        return null
      case 'union': {
        // Java gives any default to the first branch that is a record, an enum, an array or a map, and then fails.
        // It also cuts a fraction off for a branch of whole numbers.
        const isPlain = node.branches.every((branch) => 'type' in branch && !['float', 'double'].includes(branch.type))
        return this.defaultOf(isPlain ? this.pick(node.branches) : (node.branches[0] as Node))
      }
    }
  }
}
