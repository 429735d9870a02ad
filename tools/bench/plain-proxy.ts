/** A program that passes each request to the address in its argument, with as little work as `node:http` allows. */
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'

const { hostname: host, port } = new URL(process.argv[2] ?? '')
const server = createServer(({ url: path, rawHeaders: headers }, response) => {
  request({ host, port, path, headers }, (answer) =>
    answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.rawHeaders)),
  ).end()
})
server.listen(0, '127.0.0.1', () => {
  console.log(
    JSON.stringify({ event: 'listening', address: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }),
  )
})
process.stdin.resume().once('end', () => process.exit())
