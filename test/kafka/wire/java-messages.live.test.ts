/** Every version of every codec against the message classes of Java's client, with generated requests and responses. */
import fc from 'fast-check'
import { beforeAll, expect, test } from 'vitest'
import type { ApiName, ApiRequest } from '../../../src/kafka/requests/api-table.js'
import type { ApiCodec } from '../../../src/kafka/wire/protocol/codec.js'
import { codecs } from '../../../src/kafka/wire/protocol/codecs.js'
import { decodePayload, encodeFrame } from '../../../src/kafka/wire/protocol/frame.js'
import { describeWithBrokers } from '../../support/kafka-suites.js'
import { askJudge, type Java, seed } from './java-judge.js'
import { type Meaning, meanings } from './java-meanings.js'

const samples = 30

const messages = (Object.keys(codecs) as ApiName[]).flatMap((api) => {
  const codec = codecs[api] as ApiCodec<ApiName>
  const meaning = meanings[api] as Meaning<ApiName>
  return Array.from({ length: codec.maxVersion - codec.minVersion + 1 }, (_, index) => {
    const version = codec.minVersion + index
    const exchanges = fc.sample(meaning.requests, { seed, numRuns: samples }).map((fields, correlationId) => {
      const request = { api, ...fields } as ApiRequest<ApiName>
      return { request, frame: Buffer.concat(encodeFrame(codec, version, request, correlationId, 'größe')) }
    })
    return { api, codec, meaning, version, exchanges }
  })
})

/** As Java's JSON has it: numbers for bigints, objects for maps. Of a batch only the last offset stays. */
function plain(value: unknown): Java {
  return JSON.parse(
    JSON.stringify(value, (key, field) => {
      if (key === 'batches') return field.map(({ lastOffset }: Java) => ({ lastOffset }))
      if (field instanceof Map) return Object.fromEntries(field)
      return typeof field === 'bigint' ? Number(field) : field
    }),
  )
}

/** `meant` without the fields that the version of `read` lacks. */
function inVersionOf(read: Java, meant: Java): Java {
  if (Array.isArray(meant)) return meant.map((element, index) => inVersionOf(read?.[index], element))
  if (typeof meant !== 'object' || meant === null) return meant
  return Object.fromEntries(Object.keys(read ?? {}).map((key) => [key, inVersionOf(read[key], meant[key])]))
}

describeWithBrokers("Java's message classes", () => {
  const verdicts = new Map<object, Java>()

  beforeAll(async () => {
    const judged = await askJudge(
      messages.flatMap(({ exchanges, meaning: { isAboutOne = false } }) =>
        exchanges.map(({ frame }) => ({ frame: frame.toString('hex'), isAboutOne })),
      ),
    )
    for (const [index, exchange] of messages.flatMap(({ exchanges }) => exchanges).entries()) {
      verdicts.set(exchange, judged[index])
    }
  })

  test.each(messages)('decode our $api $version requests and encode the same bytes', ({ meaning, exchanges }) => {
    for (const exchange of exchanges) {
      const { clientId, request, requestBytes } = verdicts.get(exchange)
      expect(clientId).toBe('größe')
      expect(request).toEqual(inVersionOf(request, plain(meaning.request(exchange.request))))
      expect(exchange.frame.toString('hex', 4)).toBe(requestBytes)
      expect(exchange.frame.readInt32BE()).toBe(requestBytes.length / 2)
    }
  })

  test.each(messages)(
    'encode $api $version responses that our codecs decode correctly',
    ({ codec, meaning, version, exchanges }) => {
      for (const exchange of exchanges) {
        const { answer: response, answerBytes: responseBytes } = verdicts.get(exchange)
        const decoded = decodePayload(codec, version, Buffer.from(responseBytes, 'hex').subarray(4))
        expect(plain(decoded)).toEqual(
          plain({ throttleMs: response.throttleTimeMs, response: meaning.respond(response, version) }),
        )
      }
    },
  )
})
