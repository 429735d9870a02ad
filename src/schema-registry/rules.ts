/** The rules of a Confluent data contract. None is run here, so those that keep data secret refuse the work. */

import { coordinationError } from '../base/errors.js'
import { isObject } from '../base/option-checks.js'
import { descriptorIn } from './protobuf/outline.js'
import type { SchemaResponse } from './requests.js'
import type { WarnOnce } from './schemas.js'

/** Both throw `UNSUPPORTED`. */
export interface Rules {
  checkWrite(): void
  checkRead(): void
}

/** `texts` are the schema and its references. */
export function rulesOf(name: string, response: SchemaResponse, texts: readonly string[], warn: WarnOnce): Rules {
  const { domainRules, encodingRules } = isObject(response.ruleSet) ? response.ruleSet : ({} as Record<string, unknown>)
  const tagged = [...texts, JSON.stringify(response.metadata ?? {})]
  // Protobuf has two kinds of quotes, and a descriptor has none.
  const isUsed = (tag: unknown): boolean =>
    tagged.some((text) =>
      response.schemaType === 'PROTOBUF'
        ? (descriptorIn(text)?.includes(String(tag)) ?? [`"${tag}"`, `'${tag}'`].some((form) => text.includes(form)))
        : text.includes(JSON.stringify(tag)),
    )
  const rules = [domainRules, encodingRules]
    .flat()
    .filter(isObject)
    .filter(({ disabled, mode }) => disabled !== true && mode !== 'READ')
  const ofPayload = rules.find(({ type }) => type === 'ENCRYPT_PAYLOAD')
  const applying = rules.filter(({ tags }) => !Array.isArray(tags) || tags.length === 0 || tags.some(isUsed))
  const encrypting = ofPayload ?? applying.find(({ type }) => type === 'ENCRYPT')
  const refuse = (rule: Record<string, unknown>, consequence: string): never => {
    const problem = `${name} has the rule ${JSON.stringify(rule.name)} of type ${String(rule.type)}, and ${consequence}`
    const message = `${problem}; use a serializer that runs Confluent's rules, such as @confluentinc/schemaregistry`
    throw coordinationError('UNSUPPORTED', message, { wanted: 'a schema without encryption' })
  }
  return {
    checkWrite() {
      if (encrypting) refuse(encrypting, 'this codec would write plain text')
      for (const rule of applying) {
        const message = `values are written without running the rule ${JSON.stringify(rule.name)}; if it matters, apply it in your code before encoding`
        warn(`rule ${String(rule.name)}`, message)
      }
    },
    checkRead() {
      if (ofPayload) refuse(ofPayload, 'its records cannot be decrypted here')
    },
  }
}
