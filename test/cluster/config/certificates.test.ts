import { X509Certificate } from 'node:crypto';
import { appendFileSync, copyFileSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { writeCa, writeClientCertificate, writeNodeCertificate } from '../../../src/cluster/config/certificates.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasPosix } from '../../support/requires.js';

const parse = (path: string): X509Certificate => new X509Certificate(readFileSync(path));
const [SERVER_AUTH, CLIENT_AUTH] = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

async function newCa(days = 100): Promise<{ dir: string; days: number }> {
  const dir = join(temporaryDirectory(), 'certs');
  await writeCa({ dir, days });
  return { dir, days: 10 };
}

it('a node certificate names its hosts and loopback, and a client certificate its user', async () => {
  const options = await newCa();
  const node = await writeNodeCertificate(options, ['DB1.example.com', '10.0.0.1', '[fd00::1]']);
  const client = await writeClientCertificate(options, '#a,b=c');
  const [ca, ofNode, ofClient] = [parse(node.ca), parse(node.cert), parse(client.cert)];
  for (const one of [ofNode, ofClient]) {
    expect([one.ca, one.checkIssued(ca), one.verify(ca.publicKey)]).toEqual([false, true, true]);
  }
  for (const name of ['db1.example.com', 'localhost']) expect(ofNode.checkHost(name)).toBe(name);
  for (const ip of ['10.0.0.1', 'fd00::1', '127.0.0.1', '::1']) expect(ofNode.checkIP(ip)).toBe(ip);
  expect([ofNode.keyUsage, ofClient.keyUsage]).toEqual([[SERVER_AUTH, CLIENT_AUTH], [CLIENT_AUTH]]);
  expect([ofNode, ofClient].map((one) => one.toLegacyObject().subject.CN)).toEqual(['node:db1.example.com', '#a,b=c']);
  expect(Date.parse(ofNode.validTo)).toBe(node.expires_ms);
});

it.runIf(hasPosix('file modes'))('only their owner can read the keys', async () => {
  const options = await newCa();
  const node = await writeNodeCertificate(options, ['db1.example.com']);
  const client = await writeClientCertificate(options, 'ada');
  for (const path of [options.dir, join(options.dir, 'ca.key'), node.key, client.key]) {
    expect(statSync(path).mode & 0o077, path).toBe(0);
  }
});

it('files are replaced only on request, and those of the CA never', async () => {
  const options = await newCa();
  const again = { ...options, overwrite: true };
  const { cert, ca } = await writeClientCertificate(options, 'ca');
  const [first, firstCa] = [parse(cert).serialNumber, parse(ca).serialNumber];
  await expect(writeClientCertificate(options, 'ca')).rejects.toThrow('exists');
  await expect(writeCa(again)).rejects.toThrow('exists');
  await writeClientCertificate(again, 'ca');
  await writeClientCertificate(again, '../ca');
  expect(parse(cert).serialNumber).not.toBe(first);
  expect(parse(ca).serialNumber).toBe(firstCa);
  expect(readdirSync(options.dir)).toHaveLength(6);
});

it('a certificate does not outlast its CA', async () => {
  const written = await writeClientCertificate(await newCa(2), 'shop');
  expect(written.is_limited_by_ca).toBe(true);
  expect(parse(written.cert).validTo).toBe(parse(written.ca).validTo);
});

it('a CA from OpenSSL signs, also from a file that holds several', async () => {
  const options = await newCa();
  const fixture = (name: string): string => `test/support/tls/${name}.pem`;
  copyFileSync(fixture('key'), join(options.dir, 'ca.key'));
  await expect(writeClientCertificate(options, 'a')).rejects.toThrow('matches its key');
  appendFileSync(join(options.dir, 'ca.pem'), readFileSync(fixture('cert')));
  const own = parse((await writeClientCertificate(options, 'a')).cert);
  const ca = parse(fixture('cert'));
  expect([own.checkIssued(ca), own.verify(ca.publicKey)]).toEqual([true, true]);
});

it('bad input is refused, and writes nothing', async () => {
  const options = await newCa();
  const refused = { code: 'NOKV_INVALID' };
  for (const host of ['', '10.0.0.1:20170', 'a,b', '10.0.0.256', 'a b', 'a.*.b', 'a..b', '1:2']) {
    await expect(async () => writeNodeCertificate(options, [host])).rejects.toMatchObject(refused);
  }
  for (const user of ['', 'a\nb', 'x'.repeat(65), 'node:1']) {
    await expect(async () => writeClientCertificate(options, user)).rejects.toMatchObject(refused);
  }
  const withoutCa = { ...options, dir: join(options.dir, 'other') };
  await expect(writeClientCertificate(withoutCa, 'a')).rejects.toThrow('there is no');
  expect(readdirSync(options.dir)).toEqual(['ca.key', 'ca.pem']);
});
