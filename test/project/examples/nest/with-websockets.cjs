/** Runs the example's `main`, with WebSockets on Nest's server. A path names a room, and the greeting names its pod. */
const { NestFactory } = require('@nestjs/core')
const { Fleet } = require('mandate/fleet')
const { WebSocketServer } = require('ws')
const { Accounts } = require('./dist/accounts.js')

const create = NestFactory.create.bind(NestFactory)
NestFactory.create = async (...args) => {
  const app = await create(...args)
  const address = `http://${process.env.POD_IP}:${process.env.PORT}`
  const fleet = new Fleet({ client: app.get(Accounts).client, name: 'rooms', address })
  await fleet.join()
  const sockets = new WebSocketServer({ noServer: true })
  app.getHttpServer().on('upgrade', async (request, socket, head) => {
    const name = request.url.slice(1)
    if (name !== '' && (await fleet.forwardUpgrade(name, request, socket, head))) return
    sockets.handleUpgrade(request, socket, head, (webSocket) => webSocket.send(process.env.POD_NAME))
  })
  return app
}
require('./dist/main.js')
