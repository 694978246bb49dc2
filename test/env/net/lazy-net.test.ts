/** The network that loads its code on first use. */

import { expect, it } from 'vitest';
import { type Connection, type ConnectionHandler, SILENT_LOG } from '../../../src/base/env.js';
import { LazyNet } from '../../../src/env/net/lazy-net.js';

const ANY_PORT = { host: '127.0.0.1', port: 0 };

function hangUp(connection: Connection): ConnectionHandler {
  const ignore = (): void => undefined;
  connection.end();
  return { onData: ignore, onDrain: ignore, onEnd: ignore, onClose: ignore };
}

it('listens and dials, whichever call comes first', async () => {
  const [server, client] = [new LazyNet(SILENT_LOG), new LazyNet(SILENT_LOG)];
  expect(server.isShortOfDescriptors).toBe(false);
  const listener = await server.listen(ANY_PORT, undefined, hangUp);
  const address = { ...ANY_PORT, port: listener.port };
  const peers: string[] = [];
  const dial = (net: LazyNet): Promise<void> =>
    net.dial(address, undefined, 60_000, (connection) => {
      peers.push(connection.remoteAddress);
      return hangUp(connection);
    });
  await Promise.all([dial(client), dial(client), dial(server)]);
  expect(peers).toEqual([listener.address, listener.address, listener.address]);
  await expect(new LazyNet(SILENT_LOG).listen(address, undefined, hangUp)).rejects.toMatchObject({
    code: 'NOKV_IO',
  });
  await listener.close();
});
