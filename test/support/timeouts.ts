/** When a test, or a process of a test, counts as hanging. */

/** The long form has about ten times the rounds. */
export const timeoutFactor: number = process.env.MANDATE_TEST_FORM === 'long' ? 10 : 1

/** Half of a test's timeout, so that the failure shows what the process wrote. */
export const hangsAfterMs: number = timeoutFactor * 300_000
