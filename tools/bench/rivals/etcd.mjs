/**
 * etcd by its client etcd3: an election, and writes in a transaction that compares the key of the campaign. etcd deletes that key with the
 * lease, so it refuses the writes of a leader that was replaced.
 */
import { Etcd3 } from 'etcd3'

/** By default etcd3 takes each watch that an election ends for a fault of the server, and after three it sends nothing for 5 s. */
const withoutBreaker = { execute: async (request) => await request() }

export async function open({ address, member, leaseMs }) {
  const client = new Etcd3({ hosts: `http://${address}`, faultHandling: { host: () => withoutBreaker } })
  await client.get('connected')
  return {
    async campaign(role) {
      let hasFailed = false
      const campaign = client.election(role, leaseMs / 1000).campaign(member)
      campaign.on('error', () => {
        hasFailed = true
      })
      await campaign.wait()
      const key = await campaign.getCampaignKey()
      return {
        isLeading: () => !hasFailed,
        async write(value) {
          const put = client.put(`data/${role}`).value(value)
          const { succeeded } = await client.if(key, 'Create', '>', 0).then(put).commit()
          if (!succeeded) throw new Error('The key of the campaign is gone')
        },
        resign: () => campaign.resign(),
      }
    },
    async close() {
      client.close()
    },
  }
}
