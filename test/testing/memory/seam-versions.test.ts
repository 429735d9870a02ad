/** That the model takes a request of the seam for the version in which this library sends it on a socket. */
import { expect, test } from 'vitest'
import { codecs } from '../../../src/kafka/wire/protocol/codecs.js'
import { seamVersions } from '../../../src/testing/memory/seam-versions.js'

test('each API has the number and the newest version of its codec', () => {
  const ofCodecs = Object.entries(codecs).map(([api, { apiKey, maxVersion }]) => [api, { apiKey, version: maxVersion }])
  expect(seamVersions).toEqual(Object.fromEntries(ofCodecs))
})
