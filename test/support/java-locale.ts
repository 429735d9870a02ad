/** Lets a JVM open the files of a clone whose path is not ASCII. */
import { projectRoot } from './project-root.js'

/**
 * Sets a UTF-8 locale for all child processes, if the path needs one. On Linux a JVM decodes paths by the locale, and
 * containers often have none. No option of the JVM replaces it.
 */
export function setLocaleForJava(root: string = projectRoot, environment: NodeJS.ProcessEnv = process.env): void {
  if (process.platform === 'linux' && /[^ -~]/.test(root)) environment.LC_ALL = 'C.UTF-8'
}
