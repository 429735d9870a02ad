import { projectPath } from './project-root.js'

/** Flags that give the command line two minutes to connect, so that a busy machine does not fail a test. */
export const patientFlags: readonly string[] = ['--config', projectPath('test/support/patient.properties')]
