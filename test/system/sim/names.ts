/** What everything of a world is called. */
export const coordinationTopic = '__coordination_state'
export const guardedTopic = 'commands'
export const groupId = 'controller'
/** The client id of every new observer. */
export const newcomerId = 'newcomer'
