import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { ClientConnection } from '../../../src/cluster/rpc/net/client-connection.js';
import { serveRpc } from '../../../src/cluster/rpc/net/server.js';
import { TurnOutbox } from '../../../src/cluster/rpc/net/turn-outbox.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { connect, type ConnectOptions } from '../../../src/library/client/index.js';
import { answerOf, FakeService, SECRET } from './rpc-world.js';

const pem = (name: string): Buffer => readFileSync(`test/support/tls/${name}.pem`);

it('a client and a node communicate over mutual TLS, and other callers are refused', async () => {
  const [cert, key] = [pem('cert'), pem('key')];
  const service = new FakeService();
  service.reply = ({ call }) => {
    if (call.kind !== 'status') return answerOf(-1);
    const status = {
      clusterId: 'c-1',
      storeId: 1,
      host: '',
      freeBytes: 0,
      stores: [],
      regions: [],
    };
    return { ...answerOf(-1), result: { kind: 'status', status } };
  };
  const env = createNodeEnv({ log: SILENT_LOG });
  const options = { clusterId: 'c-1', storeId: 1, tls: { cert, key, ca: cert } };
  const server = await serveRpc(env, { host: '127.0.0.1', port: 0 }, options, service);
  onTestFinished(() => server.close());
  const open = (tls: ConnectOptions) => connect(`127.0.0.1:${server.port}`, tls);
  const client = await open({ tls: { ca: cert, cert, key } });
  const value = Buffer.alloc(3_000_000, 'value');
  await Promise.all(['a', 'b', 'c'].map((name) => client.put(name, value)));
  await client.close();
  await expect(open({ tls: { ca: cert } })).rejects.toMatchObject({
    errno: 'ECONNRESET',
    hint: 'The node has closed the connection, or asks for a certificate',
  });
  await expect(open({})).rejects.toMatchObject({
    errno: 'ECONNRESET',
    hint: 'The node has closed the connection, or speaks TLS only',
  });
});

it('tells a store that has a certificate but no secret that it needs the secret', async () => {
  const tls = { cert: pem('cert'), key: pem('key'), ca: pem('cert') };
  const [env, host] = [createNodeEnv({ log: SILENT_LOG }), '127.0.0.1'];
  const options = { storeId: 1, tls, secret: SECRET };
  const server = await serveRpc(env, { host, port: 0 }, options, new FakeService());
  onTestFinished(() => server.close());
  const identity = { clusterId: '', storeId: 2, wantedStoreId: 1, tls, secret: undefined };
  const [outbox, address] = [new TurnOutbox(env.clock), { host, port: server.port }];
  await expect(ClientConnection.open(env, outbox, address, identity, () => undefined)).rejects.toMatchObject({
    code: 'NOKV_REFUSED',
    message: 'Cannot connect: the node asks for a secret',
  });
});
