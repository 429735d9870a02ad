/** A loopback address for one server, where the system has many. A test can then call the server after its end without reaching another one. */
let given = 0

export function ownLoopback(): string {
  given += 1
  const { platform, pid } = process
  return platform === 'linux' ? `127.${3 + ((pid >> 8) % 250)}.${pid % 256}.${1 + (given % 250)}` : '127.0.0.1'
}
