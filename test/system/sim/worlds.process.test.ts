/** Many seeds of every world, one world on each core. From 250 seeds on, every fault and state must occur often enough. */
import { availableParallelism } from 'node:os'
import { describe, vi } from 'vitest'
import { isLongForm } from '../../support/form.js'
import { testWorlds } from './world-tests.js'
import { seedsOfWorlds } from './worlds.js'

vi.setConfig({ maxConcurrency: availableParallelism() })

describe.concurrent('the simulation', () => testWorlds('many', (world) => seedsOfWorlds[world][isLongForm ? 1 : 0]))
