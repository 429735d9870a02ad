/** Asks `MessageJudge.java`, whose header lists the questions that it answers. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runJava } from '../../support/java.js'

/** A message as Java's converters write it. A field is absent if the version lacks it. */
export type Java = ReturnType<typeof JSON.parse>

export const seed = 890

/** One verdict for each question. */
export async function askJudge(questions: readonly object[]): Promise<readonly Java[]> {
  const folder = await mkdtemp(join(tmpdir(), 'mandate-messages-'))
  try {
    const file = join(folder, 'messages.json')
    await writeFile(file, JSON.stringify(questions))
    await runJava('test/kafka/wire/MessageJudge', { file, seed })
    return JSON.parse(await readFile(file, 'utf8'))
  } finally {
    await rm(folder, { recursive: true })
  }
}
