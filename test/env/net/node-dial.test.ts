import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { ClientTls, ListenAddress, Listener, TlsMaterial } from '../../../src/base/env.js';
import { LookupQueue, NameResolver } from '../../../src/env/net/name-resolver.js';
import { NodeNet } from '../../../src/env/net/node-net.js';
import { RecordedEnd } from './recorded-end.js';
import { socketPath } from './socket-path.js';

const LOOPBACK: ListenAddress = { host: '127.0.0.1', port: 0 };
const pem = (name: string): Buffer => readFileSync(`test/support/tls/${name}.pem`);

/** A server that answers in capitals. */
async function serve(tls?: TlsMaterial, address = LOOPBACK): Promise<Listener> {
  const listener = await new NodeNet().listen(address, tls, (connection) => {
    const end = new RecordedEnd(connection);
    end.onData = (bytes) => void connection.write(Buffer.from(bytes.toString('latin1').toUpperCase()));
    end.onEnd = () => connection.end();
    return end;
  });
  onTestFinished(() => listener.close());
  return listener;
}

async function dial(
  address: ListenAddress,
  tls?: ClientTls,
  timeoutMs = 5_000,
  names?: NameResolver,
): Promise<RecordedEnd> {
  const ends: RecordedEnd[] = [];
  await new NodeNet(undefined, names).dial(address, tls, timeoutMs, (connection) => {
    const end = new RecordedEnd(connection);
    ends.push(end);
    return end;
  });
  return ends[0] as RecordedEnd;
}

async function talk(end: RecordedEnd): Promise<void> {
  end.connection.write(Buffer.from('hello'));
  await end.until(() => end.text === 'HELLO');
  const long = 'abcdefghij'.repeat(100_000);
  end.connection.write(Buffer.from(long));
  await end.until(() => end.text.length === 5 + long.length);
  expect(end.text === `HELLO${long.toUpperCase()}`).toBe(true);
  end.connection.end();
  await end.until(() => end.events.includes('close'));
  expect(end.events.filter((event) => event !== 'drain')).toEqual(['end', 'close']);
}

describe('NodeNet.dial', () => {
  it('connects by host and port, and by path', async () => {
    const { port } = await serve();
    const end = await dial({ host: '127.0.0.1', port });
    expect(end.connection.remoteAddress).toBe(`127.0.0.1:${port}`);
    await talk(end);
    const path = socketPath();
    await serve(undefined, { path });
    await talk(await dial({ path }));
  });

  it('connects with TLS, and with a client certificate if the server requires one', async () => {
    const [cert, key] = [pem('cert'), pem('key')];
    const { port } = await serve({ cert, key });
    await talk(await dial({ host: 'localhost', port }, { ca: cert }));
    const mutual = await serve({ cert, key, ca: cert });
    await talk(await dial({ host: 'localhost', port: mutual.port }, { ca: cert, cert, key }));
    // TLS 1.3 rejects a client without a certificate only after the handshake.
    const without = await dial({ host: 'localhost', port: mutual.port }, { ca: cert });
    without.connection.write(Buffer.from('hello'));
    await without.until(() => without.events.some((event) => event !== 'drain'));
    expect(without.text).toBe('');
  });

  it('says why it did not connect', async () => {
    const listener = await serve();
    await listener.close();
    const gone = dial({ host: '127.0.0.1', port: listener.port });
    await expect(gone).rejects.toMatchObject({ name: 'IoError', errno: 'ECONNREFUSED' });
    const cert = pem('cert');
    await expect(dial(LOOPBACK, { ca: pem('key') })).rejects.toMatchObject({
      code: 'NOKV_INVALID',
    });
    // The certificate is for another name.
    const { port } = await serve({ cert, key: pem('key') });
    const names = new NameResolver(new LookupQueue(async () => [{ address: '127.0.0.1', family: 4 }]));
    const wrongName = dial({ host: 'other.invalid', port }, { ca: cert }, 5_000, names);
    await expect(wrongName).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
    const plain = await serve();
    const noTls = dial({ host: 'localhost', port: plain.port }, { ca: cert });
    await expect(noTls).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
  });

  it('gives up in time when TLS is never answered', async () => {
    const silent = createServer().listen(0, '127.0.0.1');
    await once(silent, 'listening');
    onTestFinished(() => void silent.close());
    const { port } = silent.address() as { port: number };
    const late = dial({ host: '127.0.0.1', port }, { ca: pem('cert') }, 50);
    await expect(late).rejects.toMatchObject({ errno: 'ETIMEDOUT' });
  });
});
