/** The parsing of keys, and the key file. */

import { inspect } from 'node:util';
import { describe, expect, it } from 'vitest';
import {
  encodeKeyFile,
  type KeyFilesRequest,
  openKeyFiles,
  TARGET_KEY_FILE,
  WORKDIR_KEY_FILE,
} from '../../../src/base/crypto/key-file.js';
import { importKey, parseKeys } from '../../../src/base/crypto/secret-key.js';
import type { SecretKey } from '../../../src/base/encryption-keys/key-types.js';
import { checkMayCreatePlain, keysOf, withKeys } from '../../../src/base/encryption-keys/keys.js';
import { checksumLine } from '../../../src/base/files/checksum-line.js';
import { findSecrets, hideSecrets, redact } from '../../../src/base/text/secrets.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';

const bytesOf = (seed: number): Buffer => Buffer.from(Array.from({ length: 32 }, (_, i) => 200 - i + seed));
const BYTES = bytesOf(0);
const [HEX, BASE64] = [BYTES.toString('hex'), BYTES.toString('base64')];
const keyOf = (seed: number): SecretKey => importKey(bytesOf(seed));
const [A, B, DATA, OTHER] = [keyOf(0), keyOf(1), keyOf(2), keyOf(3)];
const env = createSimEnv(1);

function thrownBy(call: () => unknown): unknown {
  try {
    return call();
  } catch (error) {
    return error;
  }
}

describe('a key', () => {
  it('is the same as bytes, as text, and in a list', () => {
    const given = [BYTES, HEX, HEX.toUpperCase(), BASE64, `\ufeff${HEX}\r\n${BASE64}\n`];
    expect(parseKeys(given, 'key').map(({ id }) => id)).toEqual(Array(6).fill(A.id));
  });

  it.each([
    [undefined],
    [null],
    [''],
    [' \n'],
    [[]],
    [[HEX, undefined]],
    [true],
    ['correct horse battery staple'],
    [HEX.slice(1)],
    [Buffer.from(HEX)],
    [Buffer.from(HEX.slice(32))],
    [new Uint8Array(32)],
    ['0'.repeat(64)],
    [[false]],
  ])('is refused without being quoted: %j', (backupKey) => {
    const error = thrownBy(() => withKeys(env, { backupKey }));
    expect(error).toMatchObject({ code: 'NOKV_INVALID', details: { option: 'backupKey' } });
    expect(inspect(error)).not.toMatch(new RegExp(`horse|${HEX.slice(40)}`));
  });

  it('shows in neither inspect nor JSON, and does not follow its buffer', () => {
    const bytes = bytesOf(0);
    const { keys } = withKeys(env, { encryptionKey: bytes });
    bytes.fill(1);
    expect(Buffer.from(keys?.encryptionKey?.[0]?.export() ?? [])).toEqual(BYTES);
    const shown = [keys, A.export()];
    expect(inspect(shown, { depth: 9, showHidden: true }) + JSON.stringify(shown)).not.toMatch(/200,|c8 ?c7/);
  });

  it('is removed from arguments and messages', () => {
    const argv = ['--backup-key-file', HEX, `--encryption-key=${HEX}`, '--to-file', 'new.key'];
    expect(hideSecrets(argv)).toEqual([
      '--backup-key-file',
      '(hidden)',
      '--encryption-key=(hidden)',
      '--to-file',
      'new.key',
    ]);
    for (const keys of [[`${HEX}\r`], [`${HEX}\n${BASE64}`], [HEX, BASE64]]) {
      const words = ['--from-file', ...keys, 'other', HEX];
      expect(hideSecrets(words)).toEqual(['--from-file', ...keys.map(() => '(hidden)'), 'other', HEX]);
    }
    const found = findSecrets([], {
      NOKV_BACKUP_KEY: `${HEX}\n${BASE64}\n`,
      NOKV_ENCRYPTION_KEY: 'none',
    });
    expect(redact(`${BASE64} or none or ${HEX}`, found)).toBe('(hidden) or none or (hidden)');
  });

  it('of the workdir is the default for a target, unless that is false', () => {
    const keyed = withKeys(env, { encryptionKey: HEX });
    expect(keysOf(keyed, 'backupKey')).toHaveLength(1);
    expect(keysOf(withKeys(keyed, { backupKey: false }), 'backupKey')).toEqual([]);
    expect(keysOf(withKeys(env, { backupKey: HEX }), 'encryptionKey')).toEqual([]);
  });

  it('in a variable makes a plain place require an explicit false', () => {
    const set = { keys: undefined, keyVariables: { backupKey: 'NOKV_BACKUP_KEY' } };
    expect(() => checkMayCreatePlain(set, 'backupKey', '/b')).toThrow('NOKV_BACKUP_KEY is set');
    checkMayCreatePlain(withKeys(set, { backupKey: false }), 'backupKey', '/b');
    checkMayCreatePlain(set, 'encryptionKey', '/db');
  });
});

describe('the two key files', () => {
  const file = (dataKey: SecretKey, key: SecretKey): Uint8Array => encodeKeyFile(env, WORKDIR_KEY_FILE, dataKey, key);
  const open = (first: Uint8Array | undefined, second: Uint8Array | undefined, more: Partial<KeyFilesRequest> = {}) => {
    const copies = [
      { name: 'first', bytes: first },
      { name: 'second', bytes: second },
    ];
    return openKeyFiles({ place: '/db', kind: WORKDIR_KEY_FILE, copies, keys: [A], ...more });
  };
  /** Changes fields as a forger would, with a new checksum. */
  const forged = (bytes: Uint8Array, changes: object): Uint8Array => {
    const { sum: _, ...fields } = {
      ...(JSON.parse(Buffer.from(bytes).toString()) as Record<string, unknown>),
      ...changes,
    };
    const sum = checksumLine(Object.values(fields).join(' ')).trim();
    return Buffer.from(JSON.stringify({ ...fields, sum }));
  };
  const good = file(DATA, A);

  it('tell a missing key from a wrong one, and never accept the data key from the user', () => {
    for (const [keys, reason] of [
      [[], 'key-missing'],
      [[B], 'key-wrong'],
      [[DATA], 'key-wrong'],
    ] as const) {
      expect(thrownBy(() => open(good, good, { keys }))).toMatchObject({
        code: 'NOKV_DENIED',
        details: { reason, keyId: A.id },
      });
    }
    expect(open(good, good, { keys: [B], known: DATA }).dataKey).toBe(DATA);
    expect(open(good, good, { keys: [B, A] })).toMatchObject({
      dataKey: { id: DATA.id },
      difference: undefined,
    });
  });

  it('survive any flipped bit in one, and report one in both as corruption', () => {
    for (let at = 0; at < good.length - 1; at++) {
      const bad = Uint8Array.from(good, (byte, i) => (i === at ? byte ^ 1 : byte));
      expect(open(bad, good)).toMatchObject({ dataKey: { id: DATA.id }, replaceable: ['first'] });
      expect(thrownBy(() => open(bad, bad))).toMatchObject({ code: 'NOKV_CORRUPTION' });
    }
  });

  it('authenticate their format and their ids', () => {
    expect(open(forged(good, {}), undefined).dataKey.id).toBe(DATA.id);
    const ofTarget = encodeKeyFile(env, TARGET_KEY_FILE, DATA, A);
    for (const bad of [forged(good, { dataKeyId: OTHER.id }), forged(ofTarget, { format: 'nokv-key', version: 1 })]) {
      expect(thrownBy(() => open(bad, bad))).toMatchObject({ code: 'NOKV_CORRUPTION' });
    }
  });

  it('are refused if one has a later version', () => {
    expect(thrownBy(() => open(good, forged(good, { version: 2 })))).toMatchObject({
      code: 'NOKV_FORMAT',
    });
  });

  it('both count after an interrupted change of the key', () => {
    for (const key of [A, B]) {
      expect(open(file(DATA, B), good, { keys: [key] })).toMatchObject({
        replaceable: [],
        difference: expect.stringContaining('repeat the change'),
      });
    }
  });

  it('are judged by the stored data if their data keys differ', () => {
    const foreign = file(OTHER, A);
    expect(open(foreign, good)).toMatchObject({
      dataKey: { id: OTHER.id },
      replaceable: ['second'],
    });
    expect(open(foreign, good, { usedIds: [DATA.id] })).toMatchObject({
      dataKey: { id: DATA.id },
      replaceable: ['first'],
    });
    expect(open(foreign, good, { usedIds: [DATA.id, OTHER.id] })).toMatchObject({
      replaceable: [],
      conflicting: ['second'],
    });
    expect(thrownBy(() => open(foreign, foreign, { usedIds: [DATA.id] }))).toMatchObject({
      code: 'NOKV_CORRUPTION',
    });
    expect(thrownBy(() => open(foreign, file(DATA, B), { usedIds: [DATA.id] }))).toMatchObject({
      details: { reason: 'key-wrong' },
    });
  });
});
