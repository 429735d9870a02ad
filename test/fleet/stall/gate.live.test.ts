/** The rows of `memory.live.test.ts` for which the gate has time. */
import { describeRows } from './trial.js'

describeRows(['timers, callers wait', 'messages, callers wait'])
