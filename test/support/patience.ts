/** The long form has about ten times the rounds, so its tests and their processes get ten times as long before they count as hanging. */
export const patience: number = process.env.MANDATE_TEST_FORM === 'long' ? 10 : 1
