/** The member id under which `mandate forget` wins a role for a moment. It tells that term from a leader's. */
import { systemRuntime } from '../base/runtime.js'

/** Unique, because a campaign supersedes a live process with its id. */
export function newForgetMember(): string {
  return `mandate-forget-${Buffer.from(systemRuntime.randomBytes(4)).toString('hex')}`
}

export function isForgetMember(memberId: string | undefined): boolean {
  return /^mandate-forget-[\da-f]{8}$/.test(memberId ?? '')
}
