/** ZooKeeper stores no ACL whose resource name has a slash. docs/operations/security.md says what to grant there. */
import { type AclEntry, ResourcePatternTypes } from 'kafkajs'
import { isKafkaBefore, resolveKind } from '../../tools/brokers/versions.js'

type Pattern = Pick<AclEntry, 'resourceName' | 'resourcePatternType'>

/** For a cluster with SASL users. */
export const takesSlashInAcls: boolean =
  !isKafkaBefore('3.5') && !resolveKind({ nodes: 1, transactionVersion: 0 }).zooKeeper

/** The narrowest pattern that the cluster stores and that covers `wanted`. */
export function storable<Wanted extends Pattern>(wanted: Wanted): Wanted {
  const slash = wanted.resourceName.indexOf('/')
  if (takesSlashInAcls || slash < 0) return wanted
  if (slash === 0) return { ...wanted, resourceName: '*', resourcePatternType: ResourcePatternTypes.LITERAL }
  const resourceName = wanted.resourceName.slice(0, slash)
  return { ...wanted, resourceName, resourcePatternType: ResourcePatternTypes.PREFIXED }
}
