// Stands for the API of a payment and shipping provider. It has faults, and keeps a ledger of all that it has done.
import { once } from 'node:events'
import { createServer } from 'node:http'

const undoneBy = { charge: 'refund', ship: 'recall' }

/** `faultOf(order, step, attempt)` returns 'refuse', 'fail', 'hang' or nothing. The last two come after the effect. */
export async function startApi(faultOf) {
  const calls = []
  const ledger = []
  const count = (list, order, step) => list.filter((one) => one.order === order && one.step === step).length

  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url, 'http://api')
    const call = { order: searchParams.get('order'), step: pathname.slice(1), key: request.headers['idempotency-key'] }
    const { order, step, key } = call
    calls.push(call)
    response.on('close', () => Object.assign(call, { isOver: true }))
    const fault = faultOf(order, step, count(calls, order, step))
    // A call that was delayed can arrive after its own compensation.
    if (fault === 'refuse' || count(ledger, order, undoneBy[step]) > 0) return response.writeHead(422).end()
    if (!key || !ledger.some((one) => one.key === key)) ledger.push(call)
    return fault === 'hang' ? undefined : response.writeHead(fault === 'fail' ? 500 : 200).end()
  })
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')

  return {
    url: `http://127.0.0.1:${server.address().port}`,
    isWaiting: (order) => calls.some((call) => call.order === order && !call.isOver),
    stepsOf: (order) => ledger.filter((one) => one.order === order).map(({ step }) => step),
    /** An order that is done has been charged and shipped once. Of any other order, nothing remains. */
    isRight: (order, isDone) =>
      Object.entries(undoneBy).every(([step, undo]) => {
        const [times, isUndone] = [count(ledger, order, step), count(ledger, order, undo) > 0]
        return isDone ? times === 1 && !isUndone : times === 0 || (times === 1 && isUndone)
      }),
  }
}
