/** The Redis user `default` of a gateway that runs beside the store, on real ports. */

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { startRedisNode } from '../../../src/server/redis/redis-node.js';
import { serve } from '../../../src/server/store/serve.js';
import { exchange } from '../../commands/support/redis-process.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';

const SECRET = 'the secret of the cluster';

it.each([
  { secret: SECRET, ignoresUsers: false, password: undefined, replies: /^-NOAUTH.*\s+-WRONGPASS.*\s+-NOAUTH/ },
  { secret: SECRET, ignoresUsers: true, password: undefined, replies: /^-NOAUTH.*\s+-WRONGPASS.*\s+-NOAUTH/ },
  { secret: SECRET, ignoresUsers: false, password: 'word', replies: /^-NOAUTH.*\s+\+OK\s+\+PONG/ },
  { secret: undefined, ignoresUsers: false, password: undefined, replies: /^\+PONG/ },
])('needs a password only on a cluster with a secret: %j', async ({ secret, ignoresUsers, password, replies }) => {
  const listen = `127.0.0.1:${(await freePorts(1))[0]}`;
  const store = await serve({
    clusterId: 'separate',
    isFirstStart: true,
    allowEverybody: false,
    workdir: join(temporaryDirectory(), 'data'),
    storeId: 1,
    listen,
    stores: [{ storeId: 1, address: listen }],
    secret,
    logLevel: 'error',
  });
  onTestFinished(() => store.stop());
  const gateway = await startRedisNode({
    workdir: undefined,
    cluster: {
      cluster: listen,
      secret,
      ignoresUsers,
      'secret-file': undefined,
      'tls-ca': undefined,
      'tls-cert': undefined,
      'tls-key': undefined,
    },
    address: { host: '127.0.0.1', port: 0 },
    password,
    appendFsync: 'always',
    clientsMax: 10,
    isProtected: true,
    timeoutSeconds: 0,
    slowlogMicroseconds: -1,
    nokvVersion: '0',
    amongFiles: false,
  });
  onTestFinished(() => gateway.stop());
  expect(await exchange(gateway.port, 'PING\r\nAUTH default word\r\nPING\r\n')).toMatch(replies);
});
