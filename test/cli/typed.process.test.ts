/** The command line without a Kafka: wrong flags, brokers that do not respond, and the golden vectors. */
import { once } from 'node:events'
import { createServer, type Server, type Socket } from 'node:net'
import { describe, expect, test } from 'vitest'
import { projectPath } from '../support/project-root.js'
import { mandate } from './mandate.js'

describe('without a broker', () => {
  test.each([
    [['roles']],
    [['describe', 'a']],
    [['history', 'a']],
    [['watch']],
    [['check-token', 'a', '1:1']],
    [['depose', 'a', '--yes']],
    [['init']],
    [['doctor']],
    [['console']],
    [['run', 'a', '--', 'true']],
  ])('%j ends with 6 after 5 seconds and names the address', { concurrent: true }, async (words) => {
    const address = '127.0.0.1:1'
    const { code, stdout, stderr } = await mandate(words, { environment: { KAFKA_BROKERS: address } })
    expect([code, stdout]).toEqual([6, ''])
    expect(stderr).toContain(address)
    expect(stderr).toContain('ECONNREFUSED')
    expect(stderr.trimEnd().split('\n')).toHaveLength(1)
  })
})

test.each([[['roles']], [['run', 'a', '--', 'true']]])(
  'a broker that takes connections and says nothing is told too: %j',
  async (words) => {
    const sockets = new Set<Socket>()
    const server = createServer((socket) => void sockets.add(socket.on('error', () => undefined)))
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    const address = `127.0.0.1:${portOf(server)}`
    const connected = once(server, 'connection').then(() => performance.now())
    const { code, stderr } = await mandate(words, { environment: { KAFKA_BROKERS: address } })
    expect(code).toBe(6)
    expect(stderr).toContain(address)
    expect(performance.now() - (await connected)).toBeLessThan(12_000)
    for (const socket of sockets) socket.destroy()
    server.close()
  },
)

describe('what was typed', () => {
  test.each([
    [[], 2],
    [['--help'], 0],
    [['--version'], 0],
    [['no-such-verb'], 2],
    [['roles', '--no-such-flag'], 2],
    [['roles', '--timeout-ms', 'soon'], 2],
    [['roles', '-b', 'a:1', '-o', 'xml'], 2],
    [['roles', '-b', 'a:1', '--log-level', 'loud'], 2],
    [['watch', '-b', 'a:1', '-o', 'json'], 2],
    [['describe', '-b', 'a:b'], 2],
    [['console', '-b', 'a:1', '--allow-host', '*.example.com'], 2],
    [['check-token', 'a'], 2],
    [['history', '-b', 'a:1'], 2],
    [['run', 'a', '-b', 'a:1'], 2],
    [['run', 'a', '-b', 'a:1', '--lease-ms', '4000', '--grace-ms', '3000', '--', 'true'], 2],
    [['vectors', 'verify', '/no/such/file'], 2],
  ])('%j ends with %i', async (words, code) => {
    const finished = await mandate(words)
    expect(finished.code).toBe(code)
    expect(finished.signal).toBeNull()
  })

  test.each([[['report.js']], [['report.js', '--all']]])('run says where its command belongs: %j', async (words) => {
    const { code, stderr } = await mandate(['run', 'nightly', 'node', ...words])
    expect(code).toBe(2)
    expect(stderr).toContain('the command goes after --, as in: mandate run nightly-report -- node report.js --all')
  })

  test('a certificate that is none is told before anything is dialled', async () => {
    const junk = (name: string): string => `-----BEGIN ${name}-----\nAAAA\n-----END ${name}-----\n`
    const environment = { KAFKA_SSL_CERT: junk('CERTIFICATE'), KAFKA_SSL_KEY: junk('PRIVATE KEY') }
    const { code, stderr } = await mandate(['roles', '-b', 'a:1'], { environment })
    expect(code).toBe(2)
    expect(stderr).toContain('KAFKA_SSL_CERT: certificate 1 of 1 cannot be read')
  })

  test('has no flag for a password', async () => {
    const asking = ['run', 'describe', 'roles', 'watch', 'check-token', 'depose', 'init', 'doctor', 'console']
    for (const subcommand of [...asking, 'history', 'forget', 'dev-broker', 'vectors']) {
      const { code, stdout } = await mandate([subcommand, '--help'])
      expect([subcommand, code]).toEqual([subcommand, 0])
      expect(stdout).toContain(`\nExample:\n  mandate ${subcommand}`)
      expect(stdout).not.toMatch(/--\S*(?:password|secret|sasl)/i)
    }
  })

  const python = `python3 -B '${projectPath('golden-vectors/verify/mandate_vectors.py')}' verify`
  // This command copies the vectors of one kind from its input, and computes the others.
  const copying = (kind: string) => [
    '--',
    'sh',
    '-c',
    `v=$(cat); echo "$v" | ${python} | grep -v ^${kind}/; echo "$v" | grep ^${kind}/`,
  ]

  test.each([
    ['a wrong vector', ['--', 'sed', '-e', 's/4242/4243/'], 1, 'leases/given: producer_id: 4243'],
    [
      'one mistake in many vectors',
      ['--', 'sed', '-e', '/^leases/s/$/0/'],
      1,
      'Vectors that differ, by field:\n  checksum (murmur2 of the line): 72\n672 vectors: 600 right, 72 differ\n',
    ],
    ['an echo', ['--', 'cat'], 1, '672 vectors: 0 right, 672 differ'],
    ["an echo of the fleet's vectors", ['--fleet', '--', 'cat'], 1, 'vectors: 0 right'],
    [
      'a port that copies one kind',
      copying('leases'),
      1,
      'leases/given and 71 more: bytes: in a second run with a wrong value',
    ],
    ['a port that refuses all input', copying('malformed'), 1, 'still printed this vector as malformed'],
    [
      'a port that hangs',
      ['--timeout-ms', '200', '--', 'sh', '-c', 'sleep 600; :'],
      1,
      'keys/given-registration: not printed\nmandate: "sh" did not exit within 200 ms',
    ],
    ['a stored copy', ['--', 'cat', projectPath('golden-vectors/v0/vectors.tsv')], 1, '672 vectors: 0 right'],
    [
      'a part',
      ['--', 'head', '-n', '3'],
      1,
      'decisions: 0 of 140 printed\nTo check only the vectors that were printed, add --partial.\n672 vectors: 2 right',
    ],
    [
      'a part, with --partial',
      ['--partial', '--', 'sh', '-c', `${python} | sed 4,999d`],
      0,
      'decisions: 0 of 140 printed\n672 vectors: 2 right, 670 not checked',
    ],
    ['a port that fails', ['--', 'sh', '-c', 'cat; exit 5'], 1, '"sh" exited with code 5'],
    ['a port that prints nothing', ['true'], 1, 'The output of "true"'],
    ['a missing port', ['./no-such-port'], 127, '"./no-such-port" cannot be started'],
    ["a part of the fleet's vectors", ['--fleet', '--', 'sed', '$d'], 1, 'fleet-malformed/'],
    ['the flags of a port', ['--', 'sh', '-c', python, '--fleet', '--version'], 0, '672 vectors: 672 right'],
    ['a differing extra', ['--', 'sh', '-c', `${python} | sed /^headers.term-zero/s/$/0/`], 0, '1 optional differ'],
    [
      '--strict',
      ['--strict', '--', 'sh', '-c', `${python} | sed /^headers.term-zero/s/$/0/`],
      1,
      '671 right, 1 differ',
    ],
    ['--notes', ['--notes'], 2, 'does not support --notes'],
  ])('vectors check judges %s', async (_what, words, exitCode, text) => {
    const { code, stdout, stderr } = await mandate(['vectors', 'check', ...words])
    expect([code, stdout + stderr]).toEqual([exitCode, expect.stringContaining(text)])
  })

  test('vectors prints the published ones, and verify says whether others are the same', async () => {
    const { code, stdout } = await mandate(['vectors'])
    expect(code).toBe(0)
    expect(await mandate(['vectors', 'verify', '-'], { input: stdout })).toMatchObject({ code: 0 })
    const wrong = await mandate(['vectors', 'verify', '-'], { input: stdout.replace('\tlease\t', '\tleash\t') })
    expect(wrong).toMatchObject({ code: 1 })
    expect(wrong.stdout).toContain('differ')
    expect(JSON.parse((await mandate(['vectors', '--notes'])).stdout)).toHaveProperty('readable')
    const fleet = await mandate(['vectors', '--fleet'])
    expect(fleet.stdout).toMatch(/^fleet-vectors\t0\t/)
    expect(await mandate(['vectors', 'verify', '-'], { input: fleet.stdout })).toMatchObject({ code: 0 })
    expect(await mandate(['vectors', 'verify', '-'], { input: 'nothing' })).toMatchObject({ code: 2, stdout: '' })
  })
})

function portOf(server: Server): number {
  const address = server.address()
  if (typeof address !== 'object' || address === null) throw new Error('it does not listen')
  return address.port
}
