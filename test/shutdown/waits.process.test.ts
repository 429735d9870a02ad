/** A stop signal to a program that waits at its top level. `test/system/runtimes` repeats this on other runtimes. */
import { testWaits } from './on-runtime.js'

testWaits([process.execPath])
