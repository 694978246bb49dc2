/** The HTTP load of bench:members. Unlike a loop, a server starts each write in a callback of its own. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';

const HOST = '127.0.0.1';
const CONNECTIONS = 32;
const BODY = 'ok';
const REQUEST = Buffer.from('POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n');

/** Starts a server that awaits `step` for each request, and returns its port. */
export async function serve(step) {
  const server = createServer(async (_request, response) => {
    await step();
    response.end(BODY);
  });
  await once(server.listen(0, HOST), 'listening');
  return server.address().port;
}

/**
 * Keeps one request in flight on each connection, and returns the number of responses. It uses sockets, so that it
 * outruns the server.
 */
export async function sendRequests(port, ms) {
  const endMs = performance.now() + ms;
  let operations = 0;
  const sending = Array.from({ length: CONNECTIONS }, () => {
    const socket = connect({ host: HOST, port, noDelay: true }).setEncoding('latin1');
    let response = '';
    socket.on('data', (text) => {
      response += text;
      if (!response.endsWith(`\r\n\r\n${BODY}`)) return;
      response = '';
      operations++;
      if (performance.now() < endMs) socket.write(REQUEST);
      else socket.end();
    });
    socket.write(REQUEST);
    return once(socket, 'close');
  });
  await Promise.all(sending);
  return { operations };
}
