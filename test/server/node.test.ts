import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { SILENT_LOG } from '../../src/base/env.js';
import type { Call, RpcResponse } from '../../src/cluster/rpc/messages/calls.js';
import { FAMILY_DEFAULT } from '../../src/engine/key.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { startNode } from '../../src/server/store/node.js';
import { requestFor } from '../cluster/rpc/request-for.js';
import { suiteDirectory } from '../env/temp-directory.js';
import { freePort } from '../support/ports.js';
import { utf8 } from '../support/utf8.js';
import { startThreeStores } from './loopback-stores.js';

const envOf = () => createNodeEnv({ log: SILENT_LOG });
const env = envOf();
const base = suiteDirectory();

describe('startNode', () => {
  const options = {
    workdir: join(base, 'alone'),
    clusterId: 'c',
    storeId: 1,
    listen: { host: '127.0.0.1', port: 1 },
    isFirstStart: true,
  };
  const stores = [1, 2, 3].map((storeId) => ({ storeId, address: `127.0.0.1:${storeId}` }));

  it('does not mistake a store that was bootstrapped alone for one of three', async () => {
    const port = await freePort();
    const alone = { ...options, listen: { host: '127.0.0.1', port }, stores: stores.slice(0, 1) };
    const node = await startNode(envOf(), alone);
    while ([...node.store.peers].length === 0) await env.clock.sleep(1);
    await node.close();
    await expect(startNode(envOf(), { ...alone, stores })).rejects.toMatchObject({
      code: 'NOKV_REFUSED',
      message: 'Cannot start: the cluster was bootstrapped with store 1, not with stores 1, 2, 3',
    });
    await (await startNode(envOf(), alone)).close();
  });

  it('leaves a workdir alone when it must not listen', async () => {
    const listen = { host: '0.0.0.0', port: 1 };
    const workdir = join(base, 'refused');
    const started = startNode(envOf(), { ...options, workdir, listen, stores });
    await expect(started).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    expect(existsSync(workdir)).toBe(false);
  });

  it('serves a region with two others over loopback', async () => {
    const { nodes } = await startThreeStores();
    const ask = async (call: Call, number: number): Promise<RpcResponse> => {
      const command = { client: 1, number, sentMs: 1e15, isRepeated: false };
      const request = requestFor(call, { leftMs: 3000, requestId: command });
      for (;;) {
        for (const { store } of nodes) {
          const answer = await store.handle(request, () => false);
          if (answer.outcome === 'done') return answer;
        }
        await env.clock.sleep(20);
      }
    };
    const row = { family: FAMILY_DEFAULT, key: utf8('a'), value: utf8('1') };
    const put = { type: 'put', ...row, ttlMs: 0, expiresAt: 0 } as const;
    await ask({ kind: 'write', conditions: [], operations: [put] }, 1);
    const get = { kind: 'get', family: FAMILY_DEFAULT, keys: [utf8('a')], bytesMax: 1e6 } as const;
    const { result } = await ask({ ...get, at: undefined }, 2);
    expect(result?.kind === 'get' && result.values[0]?.value).toEqual(utf8('1'));
  });
});
