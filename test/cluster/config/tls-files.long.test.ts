/**
 * Reloading TLS files, the listeners and clients that follow a reload, and what the stats and the doctor say about
 * certificates.
 */

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { reloadAll } from '../../../src/base/reload.js';
import { fetchExpvar } from '../../../src/cli/io/expvar.js';
import { type NodeTls, tlsOf } from '../../../src/cluster/config/tls-files.js';
import { tlsStats } from '../../../src/cluster/config/tls-stats.js';
import { alarmTexts } from '../../../src/cluster/rpc/messages/alarm-text.js';
import { startMetricsServer } from '../../../src/env/metrics/metrics-server.js';
import { prometheusText } from '../../../src/env/metrics/prometheus.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { createCa, issueCertificate, type KeyPair } from '../../../src/env/x509/issue.js';
import { diagnoseProcess } from '../../../src/tools/diagnose/checks/process-checks.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

type Texts = KeyPair & { readonly ca: string };

const DAY_MS = 86_400_000;
const env = createNodeEnv({ log: SILENT_LOG });
const nowMs = 1000 * Math.floor(Date.now() / 1000);
const days = (from: number, to: number) => ({
  fromMs: nowMs + from * DAY_MS,
  toMs: nowMs + to * DAY_MS,
});

let oldCa: KeyPair;
let newCa: KeyPair;
let first: Texts;

async function issue(ca: KeyPair, period = days(-1, 365), hosts = ['127.0.0.1']): Promise<Texts> {
  return { ...(await issueCertificate(ca, { commonName: 'n', hosts, ...period })), ca: ca.cert };
}

beforeAll(async () => {
  [oldCa, newCa] = [await createCa(days(-10, 1000)), await createCa(days(-10, 2000))];
  first = await issue(oldCa);
});

const bytesOf = ({ cert, key, ca }: Texts): NodeTls => {
  return { cert: Buffer.from(cert), key: Buffer.from(key), ca: Buffer.from(ca) };
};

/** Loads `first` from files. `reload` replaces some of them, or removes those that are null, and returns the error. */
function load(): {
  tls: NodeTls;
  reload: (texts: Partial<Record<keyof Texts, string | null>>) => string;
} {
  const dir = temporaryDirectory();
  const write = (texts: Partial<Record<keyof Texts, string | null>>): void => {
    for (const name of ['cert', 'key', 'ca'] as const) {
      const text = texts[name];
      if (text === null) rmSync(join(dir, name));
      else if (text !== undefined) writeFileSync(join(dir, name), text);
    }
  };
  write(first);
  const files = { certFile: join(dir, 'cert'), keyFile: join(dir, 'key'), caFile: join(dir, 'ca') };
  const tls = tlsOf(env, files, '127.0.0.1:1').tls as NodeTls;
  return {
    tls,
    reload: (texts) => {
      write(texts);
      reloadAll(SILENT_LOG);
      return tlsStats({ node: tls }, nowMs)?.reload_error ?? '';
    },
  };
}

it('bad files leave the old ones in use, until they are fixed', async () => {
  const { tls, reload } = load();
  const before = { cert: tls.cert, key: tls.key, ca: tls.ca };
  const next = await issue(oldCa);
  for (const [texts, reason] of [
    [{ cert: next.cert }, 'does not match'],
    [{ cert: '' }, 'certificate file is malformed'],
    [{ key: 'text' }, 'key file is malformed'],
    [{ key: null }, 'ENOENT'],
    [{ ca: oldCa.cert + newCa.cert.slice(0, 200) }, 'CA file is malformed'],
    [{ ca: newCa.cert }, 'no CA in the CA file has signed'],
    [await issue(oldCa, days(-2, -1)), 'expired at'],
    [await issue(oldCa, days(1, 2)), 'not valid before'],
    [await issue(oldCa, days(-1, 9), ['10.0.0.2']), 'does not name 127.0.0.1'],
    [await issue(oldCa, days(-1, 9), []), 'both servers and clients'],
  ] as const) {
    expect(reload(texts)).toContain(reason);
    expect(tls).toMatchObject(before);
    expect(reload(first)).toBe('');
  }
  expect(reload(next)).toBe('');
  expect(Buffer.from(tls.cert).toString()).toBe(next.cert);
});

it('listeners and callers follow a rotation of the CA', async () => {
  const [server, client] = [load(), load()];
  const ignore = (): void => undefined;
  const handler = { onData: ignore, onDrain: ignore, onEnd: ignore, onClose: ignore };
  const listener = await env.net!.listen({ host: '127.0.0.1', port: 0 }, server.tls, (one) => {
    one.write(Uint8Array.of(1));
    return handler;
  });
  const http = await startMetricsServer({ stats: () => ({ rows: 1 }) }, {}, server.tls);
  onTestFinished(async () => {
    await Promise.all([listener.close(), http.close()]);
  });
  // The server refuses a client's certificate only after the client has finished its handshake.
  const greets = (tls: NodeTls): Promise<boolean> =>
    new Promise((resolve) => {
      const dialed = env.net!.dial!({ host: '127.0.0.1', port: listener.port }, tls, 60_000, (one) => {
        onTestFinished(() => one.destroy());
        const refused = (): void => resolve(false);
        return { ...handler, onData: () => resolve(true), onEnd: refused, onClose: refused };
      });
      dialed.catch(() => resolve(false));
    });
  const admits = async (tls: NodeTls): Promise<boolean[]> => [
    await greets(tls),
    await fetchExpvar(`127.0.0.1:${http.port}`, () => tls).then(
      ({ rows }) => rows === 1,
      () => false,
    ),
  ];
  const ca = oldCa.cert + newCa.cert;
  expect(await admits(client.tls)).toEqual([true, true]);
  for (const step of [{ ca }, { ...(await issue(newCa)), ca }, { ca: newCa.cert }]) {
    for (const side of [server, client]) {
      expect(side.reload(step)).toBe('');
      expect(await admits(client.tls)).toEqual([true, true]);
    }
  }
  expect(await admits(bytesOf({ ...first, ca }))).toEqual([false, false]);
});

it('--expvar reads a plain endpoint without touching the TLS files', async () => {
  const http = await startMetricsServer({ stats: () => ({ rows: 1 }) });
  onTestFinished(() => http.close());
  const unreadable = (): NodeTls => ({ ...bytesOf(first), ca: readFileSync('/no/such/file') });
  expect(await fetchExpvar(`127.0.0.1:${http.port}`, unreadable)).toEqual({ rows: 1 });
});

it('a certificate is due in the last quarter of its life, and at most 30 days early', async () => {
  const findings = (texts: Texts, day: number): string[] => {
    const atMs = nowMs + day * DAY_MS;
    const stats = { tls: tlsStats({ redis: bytesOf(texts) }, atMs) };
    const facts = { address: 'a', stats, healthProblem: '', nowMs: atMs };
    return diagnoseProcess(facts, alarmTexts).findings.map(({ id }) => id);
  };
  const short = await issue(oldCa, days(0, 8));
  const [expiring, expired] = [['certificate-expiring'], ['certificate-expired']];
  expect([334, 336, 366].map((day) => findings(first, day))).toEqual([[], expiring, expired]);
  expect([-1, 5, 7].map((day) => findings(short, day))).toEqual([expired, [], expiring]);
});

it('the metrics have the expiry of the certificate, and of the CA that has signed it', () => {
  const tls = tlsStats({ node: bytesOf({ ...first, ca: newCa.cert + oldCa.cert }) }, nowMs);
  const lines = prometheusText({ tls }).split('\n');
  expect(lines.filter((line) => /^nokv_(certificate_expiry|tls)/.test(line))).toEqual([
    `nokv_certificate_expiry_timestamp_seconds{role="node"} ${days(0, 365).toMs / 1000}`,
    `nokv_certificate_expiry_timestamp_seconds{role="node-ca"} ${days(0, 1000).toMs / 1000}`,
    'nokv_tls_reload_is_failed 0',
  ]);
});
