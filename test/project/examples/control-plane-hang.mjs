// Preloaded into a replica. HANG names a loop, `commit` or `dispatch`, which hangs at the command whose action is that name.
import { CoordinationClient } from 'mandate'

const { HANG } = process.env
const never = new Promise(() => {})
const { fetch } = globalThis
const { lead } = CoordinationClient.prototype

if (HANG === 'dispatch') globalThis.fetch = (url, init) => (init.body === HANG ? never : fetch(url, init))

function withHangingSend(leadership) {
  const send = leadership.send.bind(leadership)
  leadership.send = (record, options) =>
    record.messages?.some(({ value }) => String(value) === HANG) ? never : send(record, options)
  return leadership
}

if (HANG === 'commit') {
  CoordinationClient.prototype.lead = function (role, work, options) {
    return lead.call(this, role, (leadership) => work(withHangingSend(leadership)), options)
  }
}
