/** A real broker with TLS, every SASL mechanism and `StandardAuthorizer`, and the credentials that it takes. */

import { createPrivateKey } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { AclEntry, KafkaConfig, SASLOptions } from 'kafkajs'
import { AclPermissionTypes } from 'kafkajs'
import { type KafkaKind, type KafkaNode, keystoreSettings, startCluster } from '../../../tools/brokers/cluster.js'
import { storable } from '../../support/acl-names.js'
import { selfSignedCertificate } from '../../support/certificate.js'
import { freePort } from '../../support/free-ports.js'
import { kafkaAt } from '../../support/kafkajs.js'

export type Grant = Pick<AclEntry, 'operation' | 'resourceType' | 'resourceName' | 'resourcePatternType'>

export interface SecuredBroker {
  /** The listener without log-in, whose clients are super users. */
  readonly bootstrap: readonly string[]
  readonly node: KafkaNode
  readonly nodes: readonly KafkaNode[]
  /** Of the listener with TLS and SASL. */
  readonly address: string
  readonly ssl: { readonly ca: string; readonly cert: string; readonly key: string; readonly passphrase: string }
  /** Logs in as `CN=app`, without SASL. Only a cluster of one node has that listener. */
  readonly byCertificate: KafkaConfig
  /** Every credential, accepted or not. */
  readonly secrets: readonly string[]
  bySasl(sasl: SASLOptions): KafkaConfig
  /** Resolves when the broker goes by the ACLs. */
  allow(user: string, grants: readonly Grant[]): Promise<void>
  /** Takes back a grant of `allow`. Resolves when the broker goes by that. */
  revoke(user: string, grant: Grant): Promise<void>
  stop(): Promise<void>
}

/** Of the user `app`. */
export const password = 'right-password-7c1f9a'
export const wrongPassword = 'wrong-password-e04b62'
const passphrase = 'key-passphrase-55d3c8'
const tokenId = 'bearer-token-id-91aa07'

/** Kafka's built-in validator takes unsigned tokens, so a test may have a user of its own. */
export async function tokenOf(user: string, lifetimeSeconds: number): Promise<{ value: string }> {
  const parts = [{ alg: 'none' }, { jti: tokenId, sub: user, exp: Date.now() / 1_000 + lifetimeSeconds }]
  return { value: parts.map((part) => `${Buffer.from(JSON.stringify(part)).toString('base64url')}.`).join('') }
}

export function bearer(user: string, lifetimeSeconds = 3_600): SASLOptions {
  return { mechanism: 'oauthbearer', oauthBearerProvider: () => tokenOf(user, lifetimeSeconds) }
}

function entryOf(user: string, grant: Grant): AclEntry {
  return storable({ ...grant, principal: `User:${user}`, host: '*', permissionType: AclPermissionTypes.ALLOW })
}

export async function startSecuredBroker(
  kind: KafkaKind,
  overrides: Readonly<Record<string, string>> = {},
): Promise<SecuredBroker> {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-security-'))
  const [own, app] = [selfSignedCertificate('broker'), selfSignedCertificate('app')]
  const [keystore, truststore] = [join(folder, 'keystore.pem'), join(folder, 'truststore.pem')]
  writeFileSync(keystore, own.key + own.cert)
  writeFileSync(truststore, app.cert)
  const tlsPort = await freePort()
  const cluster = await startCluster({
    ...kind,
    saslUsers: { app: password },
    tlsKeystore: keystore,
    moreListeners: kind.nodes === 1 ? [`SSL://127.0.0.1:${tlsPort}`] : [],
    overrides: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
      'listener.name.sasl.oauthbearer.sasl.jaas.config':
        'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";',
      'listener.name.sasl.oauthbearer.connections.max.reauth.ms': '3600000',
      'listener.name.ssl.ssl.client.auth': 'required',
      ...keystoreSettings('ssl', keystore),
      'listener.name.ssl.ssl.truststore.type': 'PEM',
      'listener.name.ssl.ssl.truststore.location': truststore,
      ...overrides,
    },
  }).finally(() => rmSync(folder, { recursive: true }))
  const { bootstrap, nodes } = cluster
  const node = nodes[0] as KafkaNode
  const admin = kafkaAt(bootstrap).admin()
  await admin.connect()
  const sealed = createPrivateKey(app.key).export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase })
  const ssl = { ca: own.cert, cert: app.cert, key: String(sealed), passphrase }
  const address = `127.0.0.1:${node.saslPort}`
  return {
    bootstrap,
    node,
    nodes,
    address,
    ssl,
    byCertificate: { brokers: [`127.0.0.1:${tlsPort}`], ssl },
    // The salt and the signature in the responses of SCRAM are enough to test guessed passwords. `,i=4096` follows the salt.
    secrets: [password, wrongPassword, passphrase, tokenId, ...ssl.key.split('\n').slice(10, 11), ',i=4096'],
    bySasl: (sasl) => ({ brokers: [address], ssl: { ca: own.cert }, sasl }),
    async allow(user, grants) {
      const acl = grants.map((grant) => entryOf(user, grant))
      if (acl.length > 0) await admin.createAcls({ acl })
      // The controller responds before it has told the broker.
      for (const entry of acl) while ((await admin.describeAcls(entry)).resources.length === 0);
    },
    async revoke(user, grant) {
      const entry = entryOf(user, grant)
      await admin.deleteAcls({ filters: [entry] })
      while ((await admin.describeAcls(entry)).resources.length > 0);
    },
    async stop() {
      await admin.disconnect()
      await cluster.stop()
    },
  }
}
