/** Tracks rotated credentials: each new connection and log-in gets those that the files hold at that time. */
import { createSecureContext } from 'node:tls'
import { passes } from '../../base/passes.js'
import { thrownText } from '../../base/thrown.js'
import { type KafkaSettings, kafkaSettingsOf, type SaslSettings, type TlsSettings } from './configuration.js'
import { brokersOfFile, hasSameBrokers, sharesBroker } from './named-brokers.js'
import { type Environment, type Files, gatherSettings, type KafkaFlags } from './setting-sources.js'
import { trackFiles } from './tracked-files.js'

/**
 * Returns a function that gives the first settings with the newest usable credentials. `warn` is told once about each
 * change that is not taken.
 * @throws a usage error if the first settings are wrong.
 */
export function trackSettings(
  flags: KafkaFlags,
  environment: Environment,
  warn: (sentence: string) => void,
): () => KafkaSettings {
  const tracked = trackFiles()
  const parse = (files: Files) => ({
    settings: kafkaSettingsOf(flags, environment, files),
    named: brokersOfFile(gatherSettings(flags, environment, files)),
  })
  const first = tracked.parseWith(parse, () => true)
  // Later lists do not count, because a list that changes step by step can end at another cluster.
  const ownBrokers = [...first.settings.brokers, ...first.named]
  let { settings } = first
  let isForOtherCluster = false
  let isFresh = false

  function read(): KafkaSettings {
    return tracked.parseWith(
      (files) => {
        const { settings, named } = parse(files)
        // A file that is still being written may lack its brokers.
        if (named.length > 0) isForOtherCluster = !sharesBroker(ownBrokers, named)
        return settings
      },
      // Another cluster's password must not stand in for a file that is missing later.
      (_, path) => !isForOtherCluster || path === flags.config,
    )
  }

  function refresh(): void {
    const changed = 'A file of the connection has changed, but'
    try {
      const next = read()
      if (isForOtherCluster) {
        warn(
          `${changed} the former credentials stay in use: ${flags.config} now names none of the brokers in use (${settings.brokers.join(', ')}), so it may be for another cluster; other brokers need a restart`,
        )
        return
      }
      const [tlsProblem, saslProblem] = [problemOfTls(settings.tls, next.tls), problemOfSasl(settings.sasl, next.sasl)]
      if (tlsProblem === undefined) settings = { ...settings, tls: next.tls }
      else warn(`${changed} the former certificates stay in use: ${tlsProblem}`)
      if (saslProblem === undefined) settings = { ...settings, sasl: next.sasl }
      else warn(`${changed} the former password stays in use: ${saslProblem}`)
      if (!hasSameBrokers(next.brokers, settings.brokers)) warn(`${changed} other brokers need a restart`)
    } catch (error) {
      warn(`${changed} the former credentials stay in use: ${thrownText(error)}`)
    }
  }

  return () => {
    if (isFresh) return settings
    // A connection reads its certificate and its key in one go, and must get a pair.
    isFresh = true
    queueMicrotask(() => {
      isFresh = false
    })
    if (tracked.haveChanged()) refresh()
    return settings
  }
}

function problemOfTls(former: TlsSettings | undefined, next: TlsSettings | undefined): string | undefined {
  if (former?.checksHost !== next?.checksHost) return 'another security protocol or host check needs a restart'
  if (former === undefined || next === undefined) return undefined
  // A properties file that is still being written lacks its last lines.
  if ((former.ca && !next.ca) || (former.cert && !next.cert)) return 'removing a certificate needs a restart'
  // A certificate and its key are seldom written at once.
  return passes(() => createSecureContext(next)) ? undefined : 'the certificate and the key do not belong together'
}

function problemOfSasl(former: SaslSettings | undefined, next: SaslSettings | undefined): string | undefined {
  if (former?.mechanism !== next?.mechanism) return 'another SASL mechanism needs a restart'
  return next?.username === '' || next?.password === '' ? 'the username or the password is empty' : undefined
}
