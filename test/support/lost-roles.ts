/** The standard error of a process that loses roles on purpose, without the warnings of those losses. */
export function withoutLostRoles(stderr: string): string {
  return stderr.replace(
    /^\(node:\d+\) MandateWarning: This process has lost the role .*\n(\(Use `node --trace.*\n)?/gm,
    '',
  )
}
