/** Many seeds of every world, one world on each core. From 250 seeds on, every fault and state must occur often enough. */
import { availableParallelism } from 'node:os'
import { describe, vi } from 'vitest'
import { isLongForm } from '../../support/form.js'
import { timeoutFactor } from '../../support/timeouts.js'
import { testWorlds } from './world-tests.js'
import { seedsOfWorlds } from './worlds.js'

// The seeds of the world `roles` take six minutes on a fast core.
vi.setConfig({ maxConcurrency: availableParallelism(), testTimeout: timeoutFactor * 1_800_000 })

describe.concurrent('the simulation', () => testWorlds('many', (world) => seedsOfWorlds[world][isLongForm ? 1 : 0]))
