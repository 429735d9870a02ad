/** A pod that serves nothing but wallets. */
import { serveWallets } from './wallets.js'

await serveWallets()
