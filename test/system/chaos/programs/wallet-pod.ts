/** A pod that serves nothing but wallets. */
import { throwUnlessClosed } from './closing.js'
import { serveWallets } from './wallets.js'

await serveWallets().catch(throwUnlessClosed)
