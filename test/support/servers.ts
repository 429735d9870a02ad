/**
 * Starts servers other than Kafka, each on a free loopback port and with its data in a temporary folder. They end, and their folders go, with
 * this process.
 */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { findProgram } from '../../tools/brokers/requirements.js'
import { freePort } from './free-ports.js'

export interface ServerKind {
  readonly name: string
  readonly debianPackage: string
  /** The path of its program; undefined where it is not installed. */
  readonly find: () => string | undefined
  /** Puts what the server needs into the folder, and returns the arguments of the program. */
  readonly prepare: (port: number, folder: string, program: string) => readonly string[]
  /** What the server writes once clients can use it. */
  readonly readyLine: RegExp
  /** Ends it at once. */
  readonly endSignal: NodeJS.Signals
  readonly refusesRoot?: boolean
}

const readyMs = 300_000

export const etcd: ServerKind = {
  name: 'etcd',
  debianPackage: 'etcd-server',
  find: () => findProgram('etcd'),
  prepare(port, folder) {
    const url = `http://127.0.0.1:${port}`
    // One member has no peers, and the system chooses a port for them.
    const peerUrl = 'http://127.0.0.1:0'
    return [
      ...['--data-dir', folder, '--listen-client-urls', url, '--advertise-client-urls', url],
      ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
      ...['--initial-cluster', `default=${peerUrl}`],
    ]
  },
  readyLine: /ready to serve client requests/,
  endSignal: 'SIGKILL',
}

export const redis: ServerKind = {
  name: 'Redis',
  debianPackage: 'redis-server',
  find: () => findProgram('redis-server'),
  prepare: (port, folder) => ['--port', `${port}`, '--bind', '127.0.0.1', '--dir', folder, '--save', ''],
  readyLine: /Ready to accept connections/,
  endSignal: 'SIGKILL',
}

/** A proxy with its default settings, and these further ones. */
export function nginx(upstream: string, settings: string): ServerKind {
  return {
    name: 'nginx',
    debianPackage: 'nginx-light',
    find: () => findProgram('nginx'),
    prepare(port, folder) {
      const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
        .map((name) => `${name}_temp_path ${name};`)
        .join(' ')
      const server = `server { listen 127.0.0.1:${port}; location / { proxy_pass ${upstream}; ${settings} } }`
      writeFileSync(
        join(folder, 'conf'),
        `daemon off; pid pid; error_log stderr notice; events {} http { access_log off; ${paths} ${server} }`,
      )
      return ['-p', folder, '-e', 'stderr', '-c', 'conf']
    },
    readyLine: /start worker process \d/,
    endSignal: 'SIGTERM',
    refusesRoot: true,
  }
}

const javaFolder = '/usr/share/java'
const zookeeperJars = ['zookeeper.jar', 'jcl-over-slf4j.jar', 'slf4j-simple.jar'].map((name) => join(javaFolder, name))

export const zookeeper: ServerKind = {
  name: 'ZooKeeper',
  debianPackage: 'zookeeper',
  find: () => (zookeeperJars.every((jar) => existsSync(jar)) ? findProgram('java') : undefined),
  prepare(port, folder) {
    const settings = {
      dataDir: folder,
      clientPort: port,
      clientPortAddress: '127.0.0.1',
      tickTime: 1000,
      'admin.enableServer': false,
    }
    const file = join(folder, 'zoo.cfg')
    const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`)
    writeFileSync(file, lines.join(''))
    return ['-cp', zookeeperJars.join(delimiter), 'org.apache.zookeeper.server.quorum.QuorumPeerMain', file]
  },
  readyLine: /PrepRequestProcessor .* started/,
  endSignal: 'SIGKILL',
}

const postgresqlFolder = '/usr/lib/postgresql'

export const postgresql: ServerKind = {
  name: 'PostgreSQL',
  debianPackage: 'postgresql',
  find() {
    const versions = existsSync(postgresqlFolder) ? readdirSync(postgresqlFolder) : []
    const folders = versions.map((version) => join(postgresqlFolder, version, 'bin'))
    return findProgram('postgres', { PATH: [process.env.PATH, ...folders].join(delimiter) })
  },
  prepare(port, folder, program) {
    const initdb = join(dirname(realpathSync(program)), 'initdb')
    const data = join(folder, 'data')
    const options = ['--auth', 'trust', '--username', 'postgres', '--locale', 'C', '--no-sync']
    execFileSync(initdb, ['--pgdata', data, ...options], { cwd: folder, stdio: 'pipe', ...unprivileged() })
    const settings = { listen_addresses: '127.0.0.1', port, unix_socket_directories: '', max_connections: 300 }
    return ['-D', data, ...Object.entries(settings).flatMap(([name, value]) => ['-c', `${name}=${value}`])]
  },
  readyLine: /ready to accept connections/,
  // After SIGKILL its shared memory would stay.
  endSignal: 'SIGQUIT',
  refusesRoot: true,
}

/** In front of the PostgreSQL at `address`, with one server connection for each database. */
export function pgbouncer(address: string, poolMode: 'session' | 'transaction'): ServerKind {
  return {
    name: 'PgBouncer',
    debianPackage: 'pgbouncer',
    find: () => findProgram('pgbouncer', { PATH: [process.env.PATH, '/usr/sbin'].join(delimiter) }),
    prepare(port, folder) {
      const [host, serverPort] = address.split(':')
      const lines = [
        ...['[databases]', `* = host=${host} port=${serverPort} user=postgres`],
        ...['[pgbouncer]', 'listen_addr = 127.0.0.1', `listen_port = ${port}`, 'unix_socket_dir ='],
        ...['auth_type = any', `pool_mode = ${poolMode}`, 'default_pool_size = 1'],
      ]
      const file = join(folder, 'pgbouncer.ini')
      writeFileSync(file, `${lines.join('\n')}\n`)
      return [file]
    },
    readyLine: /process up/,
    endSignal: 'SIGKILL',
    refusesRoot: true,
  }
}

function unprivileged(): { readonly uid?: number; readonly gid?: number } {
  const nobody = 65_534
  return process.getuid?.() === 0 ? { uid: nobody, gid: nobody } : {}
}

/** Says what to install, if the server cannot run here. */
export function missingServer({ name, debianPackage, find }: ServerKind): string | undefined {
  return find() === undefined ? `${name} is not installed; Debian has it in the package ${debianPackage}` : undefined
}

export interface Server {
  /** `host:port`. */
  readonly address: string
  signal(signal: NodeJS.Signals): void
  stop(): Promise<void>
}

/** Resolves once clients can use the server. */
export async function startServer(kind: ServerKind): Promise<Server> {
  const program = kind.find()
  if (program === undefined) throw new Error(missingServer(kind))
  const port = await freePort()
  const folder = mkdtempSync(join(tmpdir(), 'mandate-server-'))
  const removeFolder = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 10 })
  process.once('exit', removeFolder)
  const user = kind.refusesRoot === true ? unprivileged() : {}
  if (user.uid !== undefined && user.gid !== undefined) chownSync(folder, user.uid, user.gid)
  const server = spawn(program, kind.prepare(port, folder, program), { cwd: folder, stdio: 'pipe', ...user })
  const ended = once(server, 'exit')
  const end = (): boolean => server.kill(kind.endSignal)
  process.prependOnceListener('exit', end)
  await untilReady(server, kind)
  return {
    address: `127.0.0.1:${port}`,
    signal: (signal) => void server.kill(signal),
    async stop() {
      end()
      await ended
      removeFolder()
    },
  }
}

async function untilReady(server: ChildProcessWithoutNullStreams, { name, readyLine }: ServerKind): Promise<void> {
  const outputs = [server.stdout, server.stderr]
  let log = ''
  try {
    await new Promise<void>((resolve, reject) => {
      const read = (text: Buffer): void => {
        log += text
        if (readyLine.test(log)) resolve()
      }
      for (const output of outputs) output.on('data', read)
      server.once('error', reject)
      server.once('exit', () => reject(new Error('It has ended')))
      AbortSignal.timeout(readyMs).addEventListener('abort', () => reject(new Error(`${readyMs / 1000} s have passed`)))
    })
  } catch (error) {
    throw new Error(`${name} did not get ready. Its log ends:\n${log.slice(-2_000)}`, { cause: error })
  }
  // A server stands still when nobody reads what it writes.
  for (const output of outputs) output.removeAllListeners('data').resume()
}
