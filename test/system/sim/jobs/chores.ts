/** What a leader does in a story of jobs: it keeps a note, and responds to the messages of a topic. */
import type { Leadership } from '../../../../src/index.js'
import type { MemberLife } from '../member-life.js'
import { guardedTopic as topic } from '../names.js'
import type { NoteWrite, Recall } from './history.js'
import { inputTopic, notedKey, notedPartition, readerGroup, responsePartition, type Stage } from './plan.js'

/** Awaits a public call, and counts it if it resolves. */
export async function called<T>({ world }: Stage, life: MemberLife, name: string, call: Promise<T>): Promise<T> {
  const result = await life.call(name, call)
  world.counts.note(`called: ${name}`)
  return result
}

/** The chores of one term. Each rejects as its calls do. */
export class Chores {
  readonly #stage: Stage
  readonly #life: MemberLife
  readonly #leadership: Leadership
  readonly #notes: NoteWrite[] = []

  constructor(stage: Stage, life: MemberLife, leadership: Leadership) {
    this.#stage = stage
    this.#life = life
    this.#leadership = leadership
  }

  async doSome(): Promise<void> {
    const { process } = this.#life
    if (process.random() < 0.6) await this.#recall('lastNote')
    if (process.random() < 0.2) await this.#recall('table')
    if (process.random() < 0.6) await this.#writeNote()
    if (process.random() < 0.3) await this.#recall(process.random() < 0.7 ? 'lastNote' : 'table')
    if (process.random() < 0.5) await this.respond(2)
  }

  /** Responds to the inputs that wait, in at most so many batches. */
  async respond(batches: number): Promise<void> {
    const leadership = this.#leadership
    const maxMessages = Number.isFinite(batches) ? 2 : 100
    const loop = async (): Promise<void> => {
      let left = batches
      const options = { groupId: readerGroup, until: 'end', maxMessages } as const
      const reading =
        this.#life.process.random() < 0.7
          ? leadership.read(inputTopic, { ...options, acrossPartitions: true })
          : leadership.read(inputTopic, options)
      for await (const { messages, offsets } of reading) {
        const partitions = offsets.topics.flatMap((one) => one.partitions)
        if (partitions.length > 1) this.#stage.world.counts.note('read: a batch of several partitions')
        // A call that fails does not end this loop, because `read` must do that.
        await this.#life.attempt(leadership, messages.length, (value) => {
          const responses = messages.map((input) => ({ partition: responsePartition, key: input.value, value }))
          if (this.#life.process.random() < 0.7) {
            return this.#called('send', leadership.send({ topic, messages: responses }, { offsets }))
          }
          const inTransaction = leadership.transact(async (transaction) => {
            await transaction.send({ topic, messages: responses })
            await transaction.sendOffsets(offsets)
          })
          return this.#called('transact', inTransaction)
        })
        left -= 1
        if (left === 0) break
      }
    }
    await this.#called('read', loop())
  }

  async #writeNote(): Promise<void> {
    const leadership = this.#leadership
    const { process } = this.#life
    const dice = process.random()
    const begin = (text: string, hasRecord: boolean): NoteWrite => {
      const note = { text, hasRecord, isAcked: false }
      this.#notes.push(note)
      this.#stage.history.notes.push(note)
      return note
    }
    if (dice < 0.25) {
      const note = begin(`${process.name} note ${this.#stage.history.notes.length}`, false)
      await this.#called('note', leadership.note(note.text))
      note.isAcked = true
      return
    }
    await this.#life.attempt(leadership, 1, async (value) => {
      const note = begin(value, true)
      // The broker refuses a record of the year 2286, and the note must fail with it.
      const timestamp = dice > 0.9 ? '9999999999999' : undefined
      const messages = [{ partition: notedPartition, key: notedKey, value, timestamp }]
      await this.#called('send', leadership.send({ topic, messages }, { note: value }))
      note.isAcked = true
    })
  }

  async #recall(call: Recall['call']): Promise<void> {
    const leadership = this.#leadership
    const own = this.#notes.filter(({ isAcked }) => isAcked).map(({ text }) => text)
    const text =
      call === 'lastNote'
        ? (await this.#called(call, leadership.lastNote()))?.text
        : (await this.#called(call, leadership.table(topic, { partitions: [notedPartition] })))
            .get(notedKey)
            ?.toString()
    this.#stage.history.recalls.push({ call, life: this.#life.process.name, term: leadership.term, text, own })
  }

  #called<T>(name: string, call: Promise<T>): Promise<T> {
    return called(this.#stage, this.#life, `leadership.${name}`, call)
  }
}
