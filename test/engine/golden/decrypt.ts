/**
 * Decrypts a workdir or a backup target as docs/internals/formats/encryption.md describes it. It must use no code of
 * NoKV.
 */

import { createDecipheriv, createHmac, hkdfSync } from 'node:crypto';

/** Contents by their path within the place. */
export type Files = Map<string, Buffer>;

const NOTHING = Buffer.alloc(0);
const PLAIN_NAMES = /^(CURRENT|LOCK|MODE\.json|MIGRATION_PROGRESS\.json|RESTORING|NOKV-KEY|\.gitignore)(\.|$)/;

const derive = (key: Buffer, info: string, salt: Buffer = NOTHING): Buffer =>
  Buffer.from(hkdfSync('sha256', key, salt, info, 32));

const idOf = (key: Buffer): string => derive(key, 'nokv id v1').toString('hex', 0, 8);

const ctr = (key: Buffer, counter: Buffer, bytes: Buffer): Buffer =>
  createDecipheriv('aes-256-ctr', key, counter).update(bytes);

function unseal(key: Buffer, nonce: Buffer, sealed: Buffer, associated = ''): Buffer {
  const cipher = createDecipheriv('aes-256-gcm', key, nonce);
  cipher.setAAD(Buffer.from(associated)).setAuthTag(sealed.subarray(-16));
  return Buffer.concat([cipher.update(sealed.subarray(0, -16)), cipher.final()]);
}

function check(holds: boolean, what: string): void {
  if (!holds) throw new Error(`wrong ${what}`);
}

function dataKeyOf(files: Files, userKey: Buffer): Buffer {
  const fields = JSON.parse(String(files.get('NOKV-KEY'))) as Record<string, string>;
  const { format, version, keyId, dataKeyId, sealed = '' } = fields;
  check(keyId === idOf(userKey), 'key');
  const [bytes, head] = [Buffer.from(sealed, 'hex'), [format, version, keyId, dataKeyId].join(' ')];
  const key = derive(userKey, 'nokv key file v1');
  const dataKey = unseal(key, bytes.subarray(0, 12), bytes.subarray(12), head);
  check(dataKeyId === idOf(dataKey), 'data key');
  return dataKey;
}

function decryptFile(stored: Buffer, dataKey: Buffer): Buffer {
  if (stored.length <= 4352) return NOTHING;
  check(stored.toString('hex', 24, 32) === idOf(dataKey), 'label');
  const key = derive(dataKey, 'nokv file v1', stored.subarray(128, 160));
  const encrypted = stored.subarray(4352);
  const content = ctr(key, Buffer.alloc(16), encrypted);
  const at = encrypted.length - 12;
  const isTrailer = at >= 0 && encrypted.toString('latin1', at, at + 4) === 'SYNC';
  if (isTrailer && encrypted.readUInt32LE(at + 4) === at) encrypted.copy(content, at, at);
  return content;
}

/** Returns the files of a plain workdir. */
export function decryptWorkdir(files: Files, userKey: Buffer): Files {
  const [dataKey, plain] = [dataKeyOf(files, userKey), new Map<string, Buffer>()];
  for (const [name, stored] of files) {
    if (name.startsWith('NOKV-KEY')) continue;
    plain.set(name, PLAIN_NAMES.test(name) ? stored : decryptFile(stored, dataKey));
  }
  return plain;
}

function decryptName(folder: string, sealed: Buffer, dataKey: Buffer): string {
  const tag = sealed.subarray(0, 16);
  const last = ctr(derive(dataKey, 'nokv name cipher v1'), tag, sealed.subarray(16));
  const name = folder + last.toString();
  const mac = createHmac('sha256', derive(dataKey, 'nokv name tag v1')).update(name).digest();
  check(tag.equals(mac.subarray(0, 16)), 'name');
  return name;
}

function decryptObject(name: string, stored: Buffer, dataKey: Buffer): Buffer {
  check(stored[0] === 1 && stored.toString('hex', 1, 9) === idOf(dataKey), 'header');
  const key = derive(dataKey, `nokv object v1${name}`, stored.subarray(0, 41));
  const pieces: Buffer[] = [];
  for (let at = 41, isLast = false; !isLast; at += 65_552) {
    const [piece, nonce] = [stored.subarray(at, at + 65_552), Buffer.alloc(12)];
    isLast = piece.length < 65_552;
    nonce.writeUInt32BE(pieces.length, 7);
    nonce[11] = Number(isLast);
    pieces.push(unseal(key, nonce, piece));
  }
  return Buffer.concat(pieces);
}

/** Returns the objects of a plain target, without its marker. */
export function decryptTarget(files: Files, userKey: Buffer): Files {
  const [dataKey, plain] = [dataKeyOf(files, userKey), new Map<string, Buffer>()];
  for (const [path, stored] of files) {
    const [, folder = '', digits] = /^(.*\/)?([0-9a-f]+)\.enc$/.exec(path) ?? [];
    if (digits === undefined) continue;
    const name = decryptName(folder, Buffer.from(digits, 'hex'), dataKey);
    plain.set(name, decryptObject(name, stored, dataKey));
  }
  return plain;
}
