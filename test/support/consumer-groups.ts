/** Runs the class behind `kafka-consumer-groups.sh`. */
import { execFile } from 'node:child_process'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { defaultKafkaVersion, kafkaArtifacts } from '../../tools/brokers/artifacts.js'
import { projectPath } from './project-root.js'

export async function consumerGroups(flags: readonly string[]): Promise<string> {
  const run = promisify(execFile)
  const folder = projectPath('build', 'kafka-tools')
  const artifact = `-Dartifact=org.apache.kafka:kafka-tools:${defaultKafkaVersion}`
  await run('mvn', [
    '-q',
    '-B',
    '-f',
    projectPath('tools/brokers/pom.xml'),
    'dependency:copy',
    artifact,
    `-DoutputDirectory=${folder}`,
  ])
  const { java, classpath } = await kafkaArtifacts(defaultKafkaVersion)
  const jars = [join(folder, `kafka-tools-${defaultKafkaVersion}.jar`), classpath].join(delimiter)
  const command = 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand'
  return (await run(java, ['-cp', jars, command, ...flags, '--timeout', '60000'])).stdout
}
