/**
 * ZooKeeper by node-zookeeper-client, which has no election of its own. So this is ZooKeeper's recipe: the member with the first ephemeral
 * sequential node leads, and each other one watches the node before its own. A write is a transaction that also checks the member's node.
 * ZooKeeper deletes that node with the session, so it refuses the writes of a leader that was replaced.
 */
import { promisify } from 'node:util'
import zookeeper from 'node-zookeeper-client'

export async function open({ address, member, leaseMs }) {
  const client = zookeeper.createClient(address, { sessionTimeout: leaseMs })
  const mkdirp = promisify(client.mkdirp).bind(client)
  const create = promisify(client.create).bind(client)
  const remove = promisify(client.remove).bind(client)
  const getChildren = promisify(client.getChildren).bind(client)
  const exists = promisify(client.exists).bind(client)

  let isConnected = true
  client.on('disconnected', () => {
    isConnected = false
  })
  const connected = new Promise((resolve) => client.once('connected', resolve))
  client.connect()
  await connected

  async function untilFirst(folder, node) {
    for (;;) {
      const nodes = (await getChildren(folder)).sort()
      const place = nodes.indexOf(node)
      if (place === -1) throw new Error(`The session of ${folder}/${node} has ended`)
      const before = nodes[place - 1]
      if (before === undefined) return
      await new Promise((changed, failed) => {
        exists(`${folder}/${before}`, changed).then((stat) => stat ?? changed(), failed)
      })
    }
  }

  return {
    async campaign(role) {
      const folder = `/election/${role}`
      await mkdirp(folder)
      await mkdirp(`/data/${role}`)
      const path = await create(`${folder}/member-`, Buffer.from(member), zookeeper.CreateMode.EPHEMERAL_SEQUENTIAL)
      await untilFirst(folder, path.slice(folder.length + 1))
      return {
        isLeading: () => isConnected,
        write(value) {
          const transaction = client.transaction().check(path, -1).setData(`/data/${role}`, value, -1)
          return promisify(transaction.commit).call(transaction)
        },
        resign: () => remove(path, -1),
      }
    },
    async close() {
      client.close()
    },
  }
}
