import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, vi } from 'vitest';
import type { Connection } from '../../../src/base/env.js';
import { NodeNet } from '../../../src/env/net/node-net.js';

// This limit leaves room for 2 clients, and for 16 more connections.
vi.mock('../../../src/env/node-host.js', async (importOriginal) => ({
  ...(await importOriginal<object>()),
  readOpenFilesMax: () => 66,
}));

it('closes the connections that would take the reserve of descriptors, across all listeners', async () => {
  const net = new NodeNet();
  const open = new Set<Connection>();
  const ignore = (): void => undefined;
  const listen = () =>
    net.listen({ host: '127.0.0.1', port: 0 }, undefined, (connection) => {
      open.add(connection);
      connection.write(Uint8Array.of(1));
      return {
        onData: ignore,
        onDrain: ignore,
        onEnd: () => connection.destroy(),
        onClose: () => void open.delete(connection),
      };
    });
  const listeners = [await listen(), await listen()];
  const isAdmitted = async (i: number): Promise<boolean> => {
    const socket = connect(listeners[i % 2]?.port ?? 0, '127.0.0.1');
    return Promise.race([once(socket, 'data').then(() => true), once(socket, 'end').then(() => false)]).catch(
      () => false,
    );
  };
  expect(net.isShortOfDescriptors).toBe(false);
  const admitted = await Promise.all(Array.from({ length: 30 }, (_, i) => isAdmitted(i)));
  expect(admitted.filter(Boolean)).toHaveLength(18);
  expect(net.isShortOfDescriptors).toBe(true);
  for (const connection of open) connection.destroy();
  await expect.poll(() => open.size).toBe(0);
  expect(await isAdmitted(0)).toBe(true);
  for (const connection of open) connection.destroy();
  await Promise.all(listeners.map((listener) => listener.close()));
});
