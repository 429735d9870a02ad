/** The shipped rule files of Prometheus. */
import { readFileSync } from 'node:fs'
import { projectPath } from '../support/project-root.js'

export const rulesOf = (name: string): string => readFileSync(projectPath(`examples/monitoring/${name}`), 'utf8')

/** The example's first rule for each of the roles, as a user would copy it. */
export function requiring(roles: readonly string[]): string {
  const [head = '', rule = ''] = rulesOf('required-roles.yml').split(/^(?= +- alert)/m)
  return head + roles.map((role) => rule.replaceAll('copier', role)).join('')
}
