/**
 * Reads the ACLs from the tables of docs/operations/security.md, so that the tests grant exactly what a reader would.
 */
import { AclOperationTypes, AclResourceTypes, ResourcePatternTypes } from 'kafkajs'
import { splitTableOf } from '../../project/docs/pages.js'
import type { Grant } from './secured-broker.js'

/** In the words of the table. */
export interface Right {
  /** The row's user, from which others may inherit the right. */
  readonly who?: string
  readonly operation: string
  readonly type: string
  readonly name: string
}

/** The values of the table's placeholders, and the coordination topic if it has another name. */
export type Names = Readonly<Record<'role' | 'fleet' | 'group' | 'input' | 'output', string> & { topic?: string }>

const page = 'docs/operations/security.md'
const basis = new Map(splitTableOf(page, '## ACLs').map(([who = '', , base = '']) => [who, base]))
const rows = splitTableOf(page, '### Required permissions', '### Permissions of fleets')

export const documentedUsers: readonly string[] = [...new Set([...basis.keys(), ...rows.map(([who = '']) => who)])]

export function rightsOf(who: string): readonly Right[] {
  const base = basis.get(who)
  if (base === undefined) throw new Error(`${page} does not know '${who}'`)
  const own = rows
    .filter(([user]) => user === who)
    .flatMap(([, operations = '', type = '', name = '']) =>
      operations.split(', ').map((operation) => ({ who, operation, type, name })),
    )
  return base === '' ? own : [...rightsOf(base), ...own]
}

const { READ, WRITE, CREATE, DESCRIBE, DESCRIBE_CONFIGS } = AclOperationTypes
const { TOPIC, GROUP, TRANSACTIONAL_ID, CLUSTER } = AclResourceTypes

export function grantOf({ operation, type, name }: Right, names: Names): Grant {
  const [text = '', pattern = 'LITERAL'] = name.replaceAll('`', '').split(', ')
  const { LITERAL, PREFIXED } = ResourcePatternTypes
  return {
    operation: entry({ READ, WRITE, CREATE, DESCRIBE, DESCRIBE_CONFIGS }, operation),
    resourceType: entry({ Topic: TOPIC, Group: GROUP, TransactionalId: TRANSACTIONAL_ID, Cluster: CLUSTER }, type),
    resourceName: text
      .replace(/\*(\w+)\*/, (_, word: string) => entry(names, word.toLowerCase()))
      .replace(/^__coordination(_state)?/, (usual) => names.topic ?? usual),
    resourcePatternType: entry({ LITERAL, PREFIXED }, pattern),
  }
}

function entry<T>(known: Readonly<Record<string, T>>, word: string): T {
  const value = known[word]
  if (value === undefined) throw new Error(`${page} has '${word}', wanted one of ${Object.keys(known).join(', ')}`)
  return value
}
