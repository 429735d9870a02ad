// The flags of run.mjs.
import { parseArgs } from 'node:util'

export const flags = parseFlags()

function parseFlags() {
  try {
    const text = { type: 'string' }
    const { values } = parseArgs({ options: { tenants: text, 'lease-ms': text, only: text } })
    const { tenants = '1000', 'lease-ms': leaseMs = '5000', only } = values
    if (![undefined, 'mandate', 'redis'].includes(only)) throw new Error(`--only is '${only}', wanted mandate or redis`)
    return {
      tenants: within('--tenants', tenants, 1, 5_000),
      leaseMs: within('--lease-ms', leaseMs, 3_000, 60_000),
      only,
    }
  } catch (error) {
    console.error(`${error.message}\nFlags: [--tenants 1000] [--lease-ms 5000] [--only mandate|redis]`)
    process.exit(2)
  }
}

function within(flag, text, least, most) {
  if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text)
  throw new Error(`${flag} is '${text}', wanted a whole number from ${least} to ${most}`)
}
