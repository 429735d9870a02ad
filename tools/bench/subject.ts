/** The process of one subject: `node subject.js MEASURE INDEX`. `runner.ts` starts it and sends it the commands. */
import { createInterface } from 'node:readline'
import type { Bench, OpenSubject } from './measure.js'
import { measures } from './measures.js'

export type Command =
  | { readonly do: 'open'; readonly bench: Bench }
  | { readonly do: 'round' }
  | { readonly do: 'close' }

const [measureName, index] = process.argv.slice(2)
const subject = measures.find(({ name }) => name === measureName)?.subjects[Number(index)]
let opened: OpenSubject | undefined

async function obey(command: Command): Promise<unknown> {
  if (subject === undefined) throw new Error(`There is no subject ${index} of a measure '${measureName}'`)
  if (command.do === 'open') {
    opened = await subject.open(command.bench)
    return undefined
  }
  if (opened === undefined) throw new Error(`'${subject.name}' is not open`)
  if (command.do === 'close') return await opened.close()
  const samples = await opened.round()
  const impossible = samples.find((sample) => !(sample >= 0 && Number.isFinite(sample)))
  if (impossible !== undefined) throw new Error(`it gave a sample of ${impossible}, so it measures wrongly`)
  return samples
}

createInterface({ input: process.stdin })
  .on('line', (line) => {
    const command: Command & { readonly id: number } = JSON.parse(line)
    const answer = (outcome: object): void =>
      console.log(JSON.stringify({ event: 'answer', id: command.id, ...outcome }))
    obey(command).then(
      (value) => answer({ value }),
      (error: unknown) => answer({ failed: error instanceof Error ? error.message : String(error) }),
    )
  })
  // The runner is gone.
  .on('close', () => process.exit())
// Listeners of `exit` end the programs that the subject started.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit())
