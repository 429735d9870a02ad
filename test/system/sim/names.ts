/** What everything of a world is called. */
export const coordinationTopic = '__coordination_state'
export const guardedTopic = 'commands'
export const groupId = 'controller'
