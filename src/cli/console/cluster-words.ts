/** The flags with which a command from the console's page reaches the console's cluster from any shell and folder. */
import { resolve } from 'node:path'
import { brokerListOf } from '../../base/broker-list.js'
import { orUndefined } from '../../base/thrown.js'
import type { ClusterFlags } from '../session.js'
import { modulePathOf } from '../settings/kafka-module.js'
import { type Environment, gatherSettings, systemFiles } from '../settings/setting-sources.js'

/**
 * `brokers` are those of the session. They are named even beside a file, because the variables of the reader's shell
 * would override the file. Variables of TLS and SASL are left out, because the page shows no credential.
 */
export function clusterWords(
  flags: ClusterFlags,
  brokers: readonly string[],
  environment: Environment,
): readonly string[] {
  const { KAFKA_BROKERS, KAFKA_BOOTSTRAP_SERVERS } = environment
  const { settings } = gatherSettings(flags, { KAFKA_BROKERS, KAFKA_BOOTSTRAP_SERVERS }, systemFiles)
  const protocol = listOf(settings.get('brokers')?.value ?? '')?.protocol
  const module = modulePathOf(flags, environment)
  // A module may export a client or a function, and the session then has a description in place of addresses.
  const areAddresses = listOf(brokers.join())?.brokers.join() === brokers.join()
  const addresses = brokers.map((one) => (protocol === undefined ? one : `${protocol}://${one}`))
  const values = {
    '--brokers': areAddresses ? addresses.join() : undefined,
    '--config': flags.config && resolve(flags.config),
    '--kafka-module': module && resolve(module),
    '--topic': flags.topic,
  }
  return Object.entries(values).flatMap(([flag, value]) => (value === undefined ? [] : [flag, value]))
}

function listOf(text: string) {
  return orUndefined(() => brokerListOf(text, (predicate) => new Error(predicate)))
}
