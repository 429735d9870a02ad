/** A real Prometheus server. All its targets belong to one job, which is set up as the production guide says. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { projectPath } from '../support/project-root.js'

export const missingPrometheus: string | undefined =
  spawnSync('prometheus', ['--version']).error && 'install Prometheus, as .ci/install-more does'

const guide = readFileSync(projectPath('docs/guides/production.md'), 'utf8')

export interface Sample {
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

interface QueryResponse {
  readonly error?: string
  readonly data?: { readonly result: readonly { metric: Sample['labels']; value: readonly [number, string] }[] }
}

export class Prometheus implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'mandate-prometheus-'))
  readonly #targets = new Set<number>()
  readonly #address: string
  readonly #server: ChildProcess
  readonly #ended: Promise<unknown>

  /** Each of `rules` is the text of a rule file. It scrapes and evaluates once in each `interval`. */
  constructor(port: number, rules: readonly string[], interval = '15s') {
    this.#address = `127.0.0.1:${port}`
    const config = {
      global: { scrape_interval: interval, evaluation_interval: interval },
      rule_files: rules.map((text, index) => this.#write(`rules-${index}.yml`, text)),
      scrape_configs: [
        {
          job_name: 'app',
          honor_labels: /^ +honor_labels: true$/m.test(guide),
          file_sd_configs: [{ files: [this.#writeTargets()] }],
        },
      ],
    }
    const flags = [
      `--config.file=${this.#write('config.json', JSON.stringify(config))}`,
      `--storage.tsdb.path=${join(this.#folder, 'data')}`,
      `--web.listen-address=${this.#address}`,
      '--log.level=warn',
    ]
    this.#server = spawn('prometheus', flags, { stdio: ['ignore', 'ignore', 'inherit'] })
    this.#ended = once(this.#server, 'close')
  }

  addTarget(port: number): void {
    this.#targets.add(port)
    this.#writeTargets()
  }

  removeTarget(port: number): void {
    this.#targets.delete(port)
    this.#writeTargets()
  }

  async query(query: string): Promise<readonly Sample[]> {
    const response = await fetch(`http://${this.#address}/api/v1/query?${new URLSearchParams({ query })}`)
    const { data, error } = (await response.json()) as QueryResponse
    if (data === undefined) throw new Error(`${query}: ${error}`)
    return data.result.map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.kill('SIGKILL')
    await this.#ended
    rmSync(this.#folder, { recursive: true })
  }

  #writeTargets(): string {
    const targets = [...this.#targets].map((port) => `127.0.0.1:${port}`)
    // Many sites label their machines or pods so.
    return this.#write('targets.json', JSON.stringify([{ targets, labels: { role: 'backend' } }]))
  }

  /** Renames, because the server watches its files and must not read half of one. */
  #write(name: string, text: string): string {
    const path = join(this.#folder, name)
    writeFileSync(`${path}.new`, text)
    renameSync(`${path}.new`, path)
    return path
  }
}
