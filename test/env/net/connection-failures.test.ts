import { readFileSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type ClientTls, SILENT_LOG, type TlsMaterial } from '../../../src/base/env.js';
import { serveRpc } from '../../../src/cluster/rpc/net/server.js';
import { type Lookup, LookupQueue, NameResolver } from '../../../src/env/net/name-resolver.js';
import { NodeNet } from '../../../src/env/net/node-net.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { connectWithEnv } from '../../../src/library/client/index.js';
import { FakeService } from '../../cluster/rpc/rpc-world.js';

const pem = (name: string): Buffer => readFileSync(`test/support/tls/${name}.pem`);
const [cert, key, expired] = [pem('cert'), pem('key'), pem('expired')];

const netOf = (lookup: Lookup): NodeNet => new NodeNet(SILENT_LOG, new NameResolver(new LookupQueue(lookup)));
const toLoopback: Lookup = () => Promise.resolve([{ address: '127.0.0.1', family: 4 }]);
const ignore = (): void => undefined;
const handler = { onData: ignore, onDrain: ignore, onEnd: ignore, onClose: ignore };

/** Starts a node. `reasons` collects what it logs about failed handshakes. */
async function serve(tls: TlsMaterial): Promise<{ port: number; reasons: string[] }> {
  const reasons: string[] = [];
  const env = createNodeEnv({
    log: {
      write: (_, event, fields) => reasons.push(`${event} ${fields?.['address']}: ${fields?.['reason']}`),
    },
  });
  const server = await serveRpc(env, { host: '127.0.0.1', port: 0 }, { storeId: 1, tls }, new FakeService());
  onTestFinished(() => server.close());
  return { port: server.port, reasons };
}

function connect(address: string, tls?: ClientTls): Promise<unknown> {
  const env = { ...createNodeEnv({ log: SILENT_LOG }), net: netOf(toLoopback) };
  return connectWithEnv(env, address, tls === undefined ? {} : { tls });
}

describe('a failed dial', () => {
  it.each(['ENOTFOUND', 'EAI_AGAIN', 'EAI_FAIL', 'ETIMEDOUT'])('blames DNS for %s in a lookup', async (code) => {
    const net = netOf(() =>
      code === 'ETIMEDOUT' ? new Promise(ignore) : Promise.reject(Object.assign(new Error(code), { code })),
    );
    for (const tls of [undefined, { ca: cert }]) {
      const timeoutMs = code === 'ETIMEDOUT' ? 10 : 60_000;
      const dial = net.dial({ host: 'node.invalid', port: 1 }, tls, timeoutMs, () => handler);
      const message = expect.stringMatching(/^Cannot connect node\.invalid:1: \w+ \(.*DNS.*\)$/);
      await expect(dial).rejects.toMatchObject({ code: 'NOKV_IO', errno: code, message });
    }
  });

  const mutual = { cert, key, ca: cert };
  it.each([
    [
      'another name',
      mutual,
      'other.invalid',
      mutual,
      /does not name its host.*it names DNS:localhost/,
      /does not name other\.invalid/,
    ],
    [
      'an expired server',
      { cert: expired, key },
      'localhost',
      { ca: expired },
      /has expired/,
      /of this side expired on Jan +1.*2021/,
    ],
    [
      'an expired client',
      { cert, key, ca: expired },
      'localhost',
      { ca: cert, cert: expired, key },
      /of this side expired/,
      /has expired/,
    ],
    [
      'an untrusted client',
      { cert, key, ca: expired },
      'localhost',
      mutual,
      /rejects the certificate/,
      /not signed by a trusted CA/,
    ],
    ['no client certificate', mutual, 'localhost', { ca: cert }, /asks for a certificate/, /has sent no certificate/],
    ['a client without TLS', mutual, 'localhost', undefined, /speaks TLS only/, /does not speak TLS/],
  ])('names %s on both sides, and is logged once', async (_, material, host, tls, atClient, atServer) => {
    const { port, reasons } = await serve(material);
    for (let i = 0; i < 3; i++) {
      const error = (await connect(`${host}:${port}`, tls).catch((reason: unknown) => reason)) as Error & {
        hint: string;
      };
      expect(`${error.message} ${error.hint}`).toMatch(atClient);
    }
    await vi.waitUntil(() => reasons.length > 0, { timeout: 60_000, interval: 5 });
    expect(reasons).toEqual([expect.stringMatching(atServer)]);
    expect(reasons[0]).toContain('a TLS handshake failed 127.0.0.1: ');
  });
});

it("turns off Nagle's algorithm on a TLS connection", async () => {
  const { port } = await serve({ cert, key });
  // Node passes the option to the native TCP handle, whose class only an open socket reveals.
  type Handle = { setNoDelay(isOn: boolean): void; getpeername(address: object): void };
  const probe = connectTcp(port, '127.0.0.1');
  const setNoDelay = vi.spyOn(Object.getPrototypeOf(Reflect.get(probe, '_handle')) as Handle, 'setNoDelay');
  probe.destroy();
  onTestFinished(() => setNoDelay.mockRestore());
  let remotePorts: unknown[] = [];
  await netOf(toLoopback).dial({ host: 'localhost', port }, { ca: cert }, 60_000, (connection) => {
    remotePorts = setNoDelay.mock.contexts.map((handle) => {
      const peer: { port?: number } = {};
      (handle as Handle).getpeername(peer);
      return peer.port;
    });
    onTestFinished(() => connection.destroy());
    return handler;
  });
  expect(setNoDelay).toHaveBeenCalledWith(true);
  expect(remotePorts).toContain(port);
});
