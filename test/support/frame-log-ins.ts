/** Imitates how MSK's IAM refuses log-ins above its rate: with the error code of a wrong password. */
import type { FrameProxy, Rule } from './frame-proxy.js'
import { WireWriter } from './wire.js'

/** The body of a SaslAuthenticate response in version 1. Without a `refusal` it accepts the log-in. */
export function logInResponse(refusal?: string, sessionMs = 0): Buffer {
  const reason = refusal === undefined ? null : `[446c81dc-9ab3-4d4b-b174-4ecd9baa406c]: ${refusal}`
  const writer = new WireWriter().int16(reason === null ? 0 : 58).string(reason)
  return writer.int32(0).int64(BigInt(sessionMs)).toBuffer()
}

/** Accepts so many log-ins in any second, renewals included. For mechanisms with one step, such as PLAIN. */
export function limitLogIns(proxy: FrameProxy, perSecond: number): Rule {
  let acceptedAt: number[] = []
  const isOverLimit = (): boolean => {
    acceptedAt = acceptedAt.filter((at) => performance.now() - at < 1_000)
    if (acceptedAt.length >= perSecond) return true
    acceptedAt.push(performance.now())
    return false
  }
  return proxy.rule(
    { api: 'SaslAuthenticate', when: isOverLimit, times: Number.POSITIVE_INFINITY },
    { do: 'rewriteAnswer', rewrite: () => logInResponse('Too many connects') },
  )
}
