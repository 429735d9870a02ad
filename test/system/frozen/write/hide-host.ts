/** Preloaded into each writer. Member ids and the rows of members hold the name of the host, and the data is published. */
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'

os.hostname = () => 'frozen.example'
syncBuiltinESMExports()
