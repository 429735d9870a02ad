/** Preloaded into a process, so that each name has both loopback addresses whatever the machine's hosts file says. */
import dns from 'node:dns'

const addresses = [
  { address: '::1', family: 6 },
  { address: '127.0.0.1', family: 4 },
]
Object.assign(dns, {
  lookup: (_name: string, _options: object, found: (error: null, all: object) => void) =>
    setImmediate(found, null, addresses),
})
