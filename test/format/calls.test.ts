/** The format of calls against its golden vectors, which a Python implementation has computed. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import {
  callPath,
  decodeCallRequest,
  decodeCallResponse,
  encodeCallRequest,
  encodeCallResponse,
  failureIdOf,
  fingerprintOf,
  refusalSubject,
  signatureOf,
} from '../../src/format/fleet/call.js'
import { decodeLoadRow, encodeLoadRow } from '../../src/format/fleet/load.js'
import { decodeMemberRow, encodeMemberRow } from '../../src/format/fleet/member.js'
import { erasureBody, erasureTimer, instructionIn, methodBody } from '../../src/format/fleet/method-body.js'
import { fingerprintDigest } from '../../src/format/fleet/state.js'

type List<Texts extends string, Objects extends string = never> = (Record<'name' | Texts, string> &
  Record<Objects, Record<string, unknown>>)[]

const vectors: {
  requests: List<'fleet' | 'member' | 'key' | 'path' | 'body' | 'signature' | 'failureId' | 'digest', 'fields'>
  responses: List<'key' | 'request' | 'body' | 'signature', 'fields'>
  refusals: List<'token' | 'reason' | 'request' | 'body' | 'signature'>
  malformed: List<'part' | 'body'>
  bodies: List<'body', 'instruction'>
  erasures: List<'state' | 'timer' | 'body'>
  members: List<'value', 'calls'>
  shapes: List<'value', 'shapes'>
  loads: List<'value', 'messages'>
} = JSON.parse(readFileSync(new URL('../../golden-vectors/calls-v0/vectors.json', import.meta.url), 'utf8'))

test.each(vectors.requests)('request: $name', ({ fleet, member, key, fields, path, body, ...wanted }) => {
  const request = decodeCallRequest(Buffer.from(body))
  expect(request).toEqual({ ...fields, input: JSON.stringify(fields.input) })
  expect(encodeCallRequest(request)).toEqual(Buffer.from(body))
  expect(callPath(fleet, member)).toBe(path)
  expect(signatureOf(key, path, Buffer.from(body))).toBe(wanted.signature)
  expect(failureIdOf(request.call)).toBe(wanted.failureId)
  expect(fingerprintDigest(fingerprintOf(request))).toBe(wanted.digest)
})

test.each(vectors.responses)('response: $name', ({ key, request, fields, body, signature }) => {
  const { now, callMs, ...ended } = fields
  const response = decodeCallResponse(Buffer.from(body))
  expect(response).toEqual({ now, callMs, ended })
  expect(encodeCallResponse(response)).toEqual(Buffer.from(body))
  expect(signatureOf(key, request, Buffer.from(body))).toBe(signature)
})

test.each(vectors.refusals)('refusal: $name', ({ token, reason, request, body, signature }) => {
  expect(signatureOf(token, refusalSubject(reason, request), Buffer.from(body))).toBe(signature)
})

test.each(vectors.malformed)('malformed: $name', ({ part, body }) => {
  const decode = part.startsWith('call.') ? decodeCallRequest : decodeCallResponse
  expect(() => decode(Buffer.from(body))).toThrow(expect.objectContaining({ code: 'FORMAT', part }))
})

test.each(vectors.bodies)('body: $name', ({ body, instruction }) => {
  const found = instructionIn(JSON.parse(body))
  expect(found ?? null).toEqual(instruction)
  if (found?.kind === 'method') expect(JSON.stringify(methodBody(found.method, found.input))).toBe(body)
})

test.each(vectors.erasures)('erasure timer: $name', ({ state, timer, body }) => {
  const digest = fingerprintDigest(Buffer.from(state, 'hex'))
  expect([erasureTimer, JSON.stringify(erasureBody(digest))]).toEqual([timer, body])
})

test.each(vectors.members)('member: $name', ({ calls, value }) => {
  const row = decodeMemberRow(Buffer.from(value, 'hex'))
  expect(row.calls).toEqual(calls)
  expect(Buffer.from(encodeMemberRow(row)).toString('hex')).toBe(value)
})

test.each(vectors.shapes)('shapes of a member: $name', ({ shapes, value }) => {
  const row = decodeMemberRow(Buffer.from(value, 'hex'))
  expect({ shape: row.shape ?? 0, readableShape: row.readableShape }).toEqual(shapes)
  expect(Buffer.from(encodeMemberRow(row)).toString('hex')).toBe(value)
})

test.each(vectors.loads)('load: $name', ({ messages, value }) => {
  const row = decodeLoadRow(Buffer.from(value, 'hex'))
  expect(row.messages).toEqual(messages)
  expect(Buffer.from(encodeLoadRow(row)).toString('hex')).toBe(value)
})
