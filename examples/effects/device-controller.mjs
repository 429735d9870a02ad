// A controller that commands `device.mjs` through Kafka. `send` puts the role and the term into the record's headers.

/** Resolves with false if the term is over. */
export async function setValve(leadership, topic, position) {
  try {
    await leadership.send({ topic, messages: [{ key: 'valve', value: position }] })
    return true
  } catch (error) {
    if (leadership.signal.aborted) return false
    throw error
  }
}
