/** Judges what this principal may do with topics and roles, and who else may write to the topics. Pure. */
import type { AclBinding, MetadataTopic } from '../kafka/requests/api-table.js'
import { type Asked, operations } from '../kafka/requests/survey.js'
import { type Judgement, notChecked, type VerifySeverity } from './finding.js'

/** What this principal may do with the topic, and who else may write to it. */
export function judgeTopicPermissions(topic: MetadataTopic, acls: Asked<readonly AclBinding[]>): readonly Judgement[] {
  return [...judgeOwnPermissions(topic), ...judgeWriters(topic.topic, acls)]
}

export function judgeRowWriters(
  topic: string,
  acls: Asked<readonly AclBinding[]>,
  forged = 'the records of every fleet or job',
): readonly Judgement[] {
  // Both concern the whole cluster, and are reported for the coordination topic.
  if (acls.kind === 'absent' || acls.kind === 'forbidden') return []
  return judgeWriters(topic, acls).map((finding) =>
    finding.code === 'write-held-widely'
      ? {
          ...finding,
          wanted: `WRITE on topic '${topic}' for members and operators only`,
          remedy: `check that nobody else has it: whoever may write there can forge ${forged}`,
        }
      : finding,
  )
}

function judgeOwnPermissions({ topic, authorizedOperations }: MetadataTopic): readonly Judgement[] {
  if (authorizedOperations === undefined) return []
  const may = (operation: number): boolean => (authorizedOperations & (1 << operation)) !== 0
  const findings: Judgement[] = []
  const report = (operation: string, severity: VerifySeverity, remedy: string): void => {
    findings.push({
      code: 'permission-missing',
      severity,
      found: `this principal may not ${operation} topic '${topic}'`,
      wanted: `${operation} on Topic '${topic}'`,
      remedy,
      topic,
    })
  }
  if (!may(operations.read)) report('READ', 'error', 'grant it: every client must read this topic')
  if (!may(operations.write)) {
    report('WRITE', 'warning', 'grant it if this principal should lead; an observer does not need it')
  }
  return findings
}

function judgeWriters(topic: string, acls: Asked<readonly AclBinding[]>): readonly Judgement[] {
  if (acls.kind === 'absent') {
    return [writers('warning', topic, 'the cluster has no authorizer: everybody may write', 'configure an authorizer')]
  }
  if (acls.kind !== 'responded') return [notChecked(`who may write to topic '${topic}'`, acls, { topic })]
  const writing = acls.value.filter(
    ({ operation, isAllowed }) => isAllowed && (operation === operations.write || operation === operations.all),
  )
  const principals = [...new Set(writing.map(({ principal }) => principal))].sort()
  if (principals.length === 0) {
    const found = 'no ACL grants WRITE: either only super users may write, or everybody'
    return [writers('info', topic, found, 'check that allow.everyone.if.no.acl.found is not true on the brokers')]
  }
  const everybody = principals.find((principal) => principal.endsWith(':*'))
  if (everybody !== undefined) {
    return [writers('warning', topic, `${everybody} may write`, 'remove that ACL and grant WRITE to members only')]
  }
  return [writers('info', topic, `${principals.join(', ')} may write`, 'check that all of them are members')]
}

function writers(severity: VerifySeverity, topic: string, found: string, remedy: string): Judgement {
  return {
    code: 'write-held-widely',
    severity,
    found,
    wanted: 'WRITE on the coordination topic for members only',
    remedy: `${remedy}: whoever may write there can block every election`,
    topic,
  }
}

/** What this principal may do with the ids of roles, by role. */
export function judgeRolePermissions(
  permissions: readonly { readonly role: string; readonly describe: Asked<unknown>; readonly write: Asked<boolean> }[],
): readonly Judgement[] {
  return permissions.flatMap(({ role, describe, write }): readonly Judgement[] => {
    const missing = (operation: 'DESCRIBE' | 'WRITE', severity: VerifySeverity, remedy: string): Judgement => ({
      code: 'permission-missing',
      severity,
      found: `this principal may not ${operation} the transactional id '${role}'`,
      wanted: `${operation} on TransactionalId '${role}'`,
      remedy,
      role,
    })
    if (describe.kind === 'forbidden') {
      return [missing('DESCRIBE', 'warning', 'grant it (or WRITE, to lead): without it a client cannot tell who leads')]
    }
    if (write.kind === 'responded' && !write.value) {
      return [missing('WRITE', 'warning', 'grant it if this principal should lead; an observer does not need it')]
    }
    const unasked = [describe, write].find(({ kind }) => kind !== 'responded' && kind !== 'absent')
    if (unasked === undefined || unasked.kind === 'responded') return []
    return [notChecked(`the coordinator of role '${role}'`, unasked, { role })]
  })
}
