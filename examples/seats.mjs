// Seats that a customer holds, and may buy until the hold expires. The steps: examples/README.md#hold-seats
import { CoordinationClient, gracefulShutdown } from 'mandate'
import { defineEntity } from 'mandate/entities'

const { KAFKA_BROKERS = 'localhost:9092', POD_NAME, HOLD_MS = 600_000 } = process.env

const Seat = defineEntity({
  name: 'seats',
  initial: () => ({ status: 'free' }),
  methods: {
    hold(seat, customer, turn) {
      if (seat.status === 'sold' || (seat.status === 'held' && seat.customer !== customer)) return false
      Object.assign(seat, { status: 'held', customer })
      turn.setTimer('expire', Seat.timer.release(), { afterMs: Number(HOLD_MS) }) // Replaces the timer of an earlier hold.
      return true
    },
    buy(seat, customer, turn) {
      if (seat.status === 'free' || seat.customer !== customer) return false
      seat.status = 'sold'
      turn.cancelTimer('expire')
      return true
    },
    release: (_seat, _input, turn) => turn.forget(), // A seat that is forgotten is free again.
  },
  reads: { status: (seat) => seat.status },
})

const client = new CoordinationClient({ kafka: { brokers: KAFKA_BROKERS }, memberId: POD_NAME })
gracefulShutdown({ client })
await Seat.serve({ client })
console.log('Serving seats')
