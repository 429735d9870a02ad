/** The settings of a broker with `LocalTieredStorage`, the remote storage of Kafka's own tests, which keeps segments in a folder. */
import { storageTestJar } from './artifacts.js'
import { isKafkaBefore } from './versions.js'

/** Topics with these settings keep only their active segment on the broker's disk. */
export const tieredTopic: Readonly<Record<string, string>> = {
  'remote.storage.enable': 'true',
  'local.retention.ms': '1',
}

/** For one broker from Kafka 3.6 on. `folder` gets the remote segments. */
export async function tieredStorage(kafkaVersion: string, folder: string): Promise<Record<string, string>> {
  const classifier = isKafkaBefore('4.4', kafkaVersion) ? 'test' : 'test-fixtures'
  return {
    'remote.log.storage.system.enable': 'true',
    'remote.log.storage.manager.class.name': 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage',
    'remote.log.storage.manager.class.path': await storageTestJar(kafkaVersion, classifier),
    'remote.log.storage.manager.impl.prefix': 'rsm.config.',
    'rsm.config.dir': folder,
    'remote.log.metadata.manager.listener.name': 'PLAINTEXT',
    'remote.log.metadata.manager.impl.prefix': 'rlmm.config.',
    'rlmm.config.remote.log.metadata.topic.replication.factor': '1',
    'rlmm.config.remote.log.metadata.topic.min.isr': '1',
    'rlmm.config.remote.log.metadata.topic.num.partitions': '1',
    'remote.log.manager.task.interval.ms': '200',
    'log.retention.check.interval.ms': '200',
    // From 3.8 on. Before, retention begins 30 s after the start.
    'log.initial.task.delay.ms': '200',
  }
}
