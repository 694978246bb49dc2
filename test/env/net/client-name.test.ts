import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import type { Connection } from '../../../src/base/env.js';
import { clientNameOf } from '../../../src/env/net/client-name.js';
import { NodeNet } from '../../../src/env/net/node-net.js';

const pem = (name: string): Buffer => readFileSync(`test/support/tls/${name}.pem`);
const [cert, key] = [pem('cert'), pem('key')];
const ignore = (): void => undefined;
const handler = { onData: ignore, onDrain: ignore, onEnd: ignore, onClose: ignore };

it.each([
  ['verifies it', cert, 'localhost'],
  ['has no CA', undefined, undefined],
])('the name in a client certificate, if the listener %s', async (_, ca, expected) => {
  const net = new NodeNet();
  let onAccepted: (connection: Connection) => void = ignore;
  const accepted = new Promise<Connection>((resolve) => (onAccepted = resolve));
  const listener = await net.listen({ host: '127.0.0.1', port: 0 }, { cert, key, ca }, (one) => {
    onAccepted(one);
    return handler;
  });
  onTestFinished(() => listener.close());
  await net.dial({ host: '127.0.0.1', port: listener.port }, { cert, key, ca: cert }, 60_000, (one) => {
    onTestFinished(() => one.destroy());
    return handler;
  });
  const connection = await accepted;
  connection.destroy();
  expect(connection.clientName).toBe(expected);
});

it('a certificate that the CA has rejected in a renegotiation names no user', () => {
  const getPeerCertificate = (): object => ({ raw: cert, subject: { CN: 'alice' } });
  const nameAfter = (authorizationError: string | null): string | undefined =>
    clientNameOf({ authorized: true, authorizationError, getPeerCertificate } as unknown as Socket);
  expect([nameAfter(null), nameAfter('DEPTH_ZERO_SELF_SIGNED_CERT')]).toEqual(['alice', undefined]);
});
