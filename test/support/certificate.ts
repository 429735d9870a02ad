/** Certificates for brokers and clients of a test, made by `openssl`. */
import { execFileSync } from 'node:child_process'

export interface Certificate {
  readonly key: string
  readonly cert: string
}

/** A certificate that signed itself, by default for 127.0.0.1 alone. */
export function selfSignedCertificate(name: string, altName = 'IP:127.0.0.1'): Certificate {
  const request = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '2', '-keyout', '-', '-out', '-']
  const made = execFileSync('openssl', [...request, '-subj', `/CN=${name}`, '-addext', `subjectAltName=${altName}`], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const certAt = made.indexOf('-----BEGIN CERTIFICATE-----')
  return { key: made.slice(0, certAt), cert: made.slice(certAt) }
}
