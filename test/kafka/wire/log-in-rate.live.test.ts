/** Real processes on a real broker, behind a proxy that accepts four log-ins a second, as MSK's smallest broker does. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { mandate } from '../../cli/mandate.js'
import { textOf } from '../../project/docs/pages.js'
import { limitLogIns } from '../../support/frame-log-ins.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { makeTopic } from '../../support/hand-writer.js'
import { describeWithOwnKafka } from '../../support/kafka-suites.js'
import { LiveClients } from '../../support/live.js'
import { Program } from '../../support/program.js'
import { projectPath, projectRoot } from '../../support/project-root.js'

describeWithOwnKafka(
  'a rate of log-ins',
  { nodes: 1, transactionVersion: 2, saslUsers: { app: 'secret' } },
  (cluster) => {
    async function limited(perSecond: number) {
      const proxy = await startFrameProxy([`127.0.0.1:${cluster().nodes[0]?.saslPort}`])
      onTestFinished(() => proxy.close())
      return { address: proxy.bootstrap.join(), refusals: limitLogIns(proxy, perSecond) }
    }

    const settingsOf = (address: string, password: string) => ({
      environment: {
        KAFKA_BROKERS: address,
        KAFKA_SECURITY_PROTOCOL: 'SASL_PLAINTEXT',
        KAFKA_SASL_MECHANISM: 'plain',
        KAFKA_SASL_USERNAME: 'app',
        KAFKA_SASL_PASSWORD: password,
      },
    })

    test("four copies of README's program start at once, and they lead one after another", async () => {
      await using clients = new LiveClients(cluster().bootstrap)
      const topic = await makeTopic(clients.kafka)
      const { address, refusals } = await limited(4)
      // Within the project, the program finds the package by its name.
      const folder = mkdtempSync(projectPath('build', 'log-in-rate-'))
      onTestFinished(() => rmSync(folder, { recursive: true }))
      const [, code = ''] = /```js\n([\s\S]*?)```/.exec(textOf('README.md')) ?? []
      const settings = `'${address}', sasl: { mechanism: 'plain', username: 'app', password: 'secret' }`
      const path = join(folder, 'greeter.mjs')
      writeFileSync(path, code.replace("'localhost:9092'", settings).replace("'hellos'", `'${topic}'`))
      const copies = new Set(Array.from({ length: 4 }, () => new Program(relative(projectRoot, path), undefined)))
      for (const copy of copies) onTestFinished(() => copy.end())

      while (copies.size > 0) {
        const leader = await Promise.race([...copies].map((copy) => copy.line(/^leading in term/).then(() => copy)))
        leader.signal('SIGTERM')
        expect(await leader.ended, leader.output).toBe(0)
        copies.delete(leader)
      }
      expect(refusals.treated).not.toEqual([])
    })

    test.each([['roles'], ['doctor'], ['run', 'limited', '--', 'true']])('mandate %s outlasts it', async (...words) => {
      await mandate(['init'], { environment: { KAFKA_BROKERS: cluster().bootstrap.join() } })
      const { address, refusals } = await limited(0)
      const finished = mandate(words, settingsOf(address, 'secret'))
      await refusals.hit(2)
      refusals.remove()
      const { code, stdout, stderr } = await finished
      // The doctor warns of a cluster with one broker.
      expect(code, stdout + stderr).toBe(words[0] === 'doctor' ? 10 : 0)
      expect(stdout).not.toContain('Too many connects')
    })

    test("a command that never gets through exits with 6 and the broker's reason", async () => {
      const { address } = await limited(0)
      const { code, stderr } = await mandate(['roles'], settingsOf(address, 'secret'))
      expect([code, stderr]).toEqual([6, expect.stringContaining('Too many connects')])
    })

    test('a wrong password still exits with 7', async () => {
      const { address } = await limited(4)
      expect(await mandate(['roles'], settingsOf(address, 'wrong'))).toMatchObject({ code: 7 })
    })
  },
)
