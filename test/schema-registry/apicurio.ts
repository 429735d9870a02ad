/** Apicurio Registry from Maven, with its data in memory. It needs a newer Java than the brokers do. */
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { findProgram, javaVersion } from '../../tools/brokers/requirements.js'
import { projectPath } from '../support/project-root.js'
import type { ServerKind } from '../support/servers.js'

const jvmFolder = '/usr/lib/jvm'

export const apicurio: ServerKind = {
  name: 'Apicurio Registry (Maven, and Java 21 or newer)',
  debianPackage: 'openjdk-21-jre-headless',
  find() {
    if (findProgram('mvn') === undefined) return undefined
    const installed = existsSync(jvmFolder) ? readdirSync(jvmFolder).map((name) => join(jvmFolder, name)) : []
    const { REGISTRY_JAVA_HOME: named, JAVA_HOME: usual, PATH } = process.env
    const environments = [named, usual, ...installed].map((home) => ({ JAVA_HOME: home, PATH }))
    const fit = environments.find((environment) => (javaVersion(environment) ?? 0) >= 21)
    return fit && findProgram('java', fit)
  },
  prepare(port) {
    const pom = projectPath('test', 'schema-registry', 'pom.xml')
    execFileSync('mvn', ['-q', '-B', '-f', pom, 'dependency:unpack'], { encoding: 'utf8' })
    return [
      ...['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-Xmx512m'],
      ...['-Dquarkus.http.host=127.0.0.1', `-Dquarkus.http.port=${port}`],
      ...['-Dquarkus.management.host=127.0.0.1', '-Dquarkus.management.port=0'],
      ...['-jar', projectPath('build', 'apicurio', 'dependency', 'quarkus-run.jar')],
    ]
  },
  readyLine: /Listening on/,
  endSignal: 'SIGKILL',
}
