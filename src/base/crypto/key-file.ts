/**
 * The key file holds the random data key of one place, sealed with a key of the user. Each place stores it twice. It is
 * one line of JSON:
 *
 *   {"format":F,"version":V,"keyId":HEX,"dataKeyId":HEX,"sealed":HEX,"sum":HEX}
 *
 * `sealed` is a random nonce, the encrypted data key and the tag of AES-256-GCM, which also authenticates the four
 * fields before it. `sum` is a checksum that tells a damaged file from a wrong key. The file of a workdir may also have
 * the field `history`, with the ids of all keys that have sealed the data key. See
 * docs/internals/formats/encryption.md.
 */

import { keyError } from '../encryption-keys/key-errors.js';
import type { KeyOption, Keys, SecretKey } from '../encryption-keys/key-types.js';
import type { Env } from '../env.js';
import { CorruptionError, FormatError } from '../errors.js';
import { checksumLine } from '../files/checksum-line.js';
import { jsonLine, parseObject } from '../files/json-file.js';
import { NONCE_BYTES, seal, unseal } from './gcm.js';
import { importKey, secretBytes } from './secret-key.js';

/** The first fields of a key file, and the option that opens it. */
export interface KeyFileKind {
  readonly format: string;
  readonly version: number;
  readonly option: KeyOption;
}

export const WORKDIR_KEY_FILE: KeyFileKind = {
  format: 'nokv-key',
  version: 1,
  option: 'encryptionKey',
};
/** A target's key file is also its marker. Version 1 of that is the marker of a plain target. */
export const TARGET_KEY_FILE: KeyFileKind = {
  format: 'nokv-backups',
  version: 2,
  option: 'backupKey',
};

/** One copy of a key file as it is stored. `bytes` is undefined if the copy is missing. */
export interface KeyFileCopy {
  readonly name: string;
  readonly bytes: Uint8Array | undefined;
}

/** An intact copy. Nothing in it is authentic until `unsealDataKey` has succeeded. */
export interface KeyFile {
  readonly name: string;
  readonly bytes: Uint8Array;
  readonly keyId: string;
  readonly dataKeyId: string;
  readonly sealed: string;
  readonly history: KeyHistory;
}

/** The user's keys that have sealed a data key. Each of them opens the data, given a key file of its time. */
export interface KeyHistory {
  /** Oldest first. */
  readonly keyIds: readonly string[];
  /** False if further keys may have sealed the data key, because 0.10.0 or an earlier release has written the file. */
  readonly isComplete: boolean;
}

/** What the two copies of a place amount to. */
export interface OpenedKeyFiles {
  readonly dataKey: SecretKey;
  /** The copy that gave the data key. */
  readonly file: KeyFile;
  /**
   * The copies that are missing or damaged, or hold a data key that nothing uses. A writer replaces them with
   * `file.bytes`.
   */
  readonly replaceable: readonly string[];
  /** The copies with another data key that stored data uses. They must never be overwritten. */
  readonly conflicting: readonly string[];
  /** Describes for an operator how the copies differ. It is undefined if they agree. */
  readonly difference: string | undefined;
}

export interface KeyFilesRequest {
  /** Names the workdir or the target in errors. */
  readonly place: string;
  readonly kind: KeyFileKind;
  /** `NOKV-KEY` comes first, because it wins in an empty place. */
  readonly copies: readonly KeyFileCopy[];
  readonly keys: Keys;
  /** The data key, if the process already has it. It stays valid when the user's key is changed. */
  readonly known?: SecretKey | undefined;
  /** The ids of the data keys that the stored data uses. It is empty or absent if there is no data. */
  readonly usedIds?: readonly string[] | undefined;
}

const authenticated = (format: unknown, version: unknown, keyId: unknown, dataKeyId: unknown) =>
  [format, version, keyId, dataKeyId].map(String).join(' ');
const sumOf = (head: string, sealed: unknown): string => checksumLine(`${head} ${String(sealed)}`).trim();

/** The first word of a history. */
const [COMPLETE, PARTIAL] = ['all', 'some'];

/** The history has a checksum of its own, because earlier releases compute `sum` without it. */
function encodeHistory({ keyIds, isComplete }: KeyHistory, sum: string): string {
  const words = [isComplete ? COMPLETE : PARTIAL, ...keyIds].join(' ');
  return `${words} ${sumOf(words, sum)}`;
}

/** A missing or damaged history proves nothing about earlier keys, and does not keep the file from being used. */
function decodeHistory(field: unknown, keyId: string, sum: string): KeyHistory {
  const [first, ...rest] = typeof field === 'string' ? field.split(' ') : [];
  const history = { keyIds: rest.slice(0, -1), isComplete: first === COMPLETE };
  return field === encodeHistory(history, sum) ? history : { keyIds: [keyId], isComplete: false };
}

/** Combines the histories of several copies of one data key. */
export function mergeHistories(histories: readonly KeyHistory[]): KeyHistory {
  return {
    keyIds: [...new Set(histories.flatMap(({ keyIds }) => keyIds))],
    isComplete: histories.length > 0 && histories.every(({ isComplete }) => isComplete),
  };
}

/** `earlier` is the history of the data key before this sealing. Without it, the file has no history. */
export function encodeKeyFile(
  env: Pick<Env, 'simulatedSecrets'>,
  { format, version }: KeyFileKind,
  dataKey: SecretKey,
  key: SecretKey,
  earlier?: KeyHistory,
): Uint8Array {
  const [keyId, dataKeyId] = [key.id, dataKey.id];
  const head = authenticated(format, version, keyId, dataKeyId);
  const nonce = secretBytes(env, NONCE_BYTES);
  const parts = seal(key.derive('key file'), nonce, dataKey.export(), Buffer.from(head));
  const sealed = Buffer.concat([nonce, ...parts]).toString('hex');
  const sum = sumOf(head, sealed);
  const history = earlier && encodeHistory(mergeHistories([earlier, { keyIds: [keyId], isComplete: true }]), sum);
  return Buffer.from(jsonLine({ format, version, keyId, dataKeyId, sealed, sum, history }));
}

/**
 * Returns the intact copies. It needs no key. A later version whose checksum is wrong counts as damage if another copy
 * is intact.
 * @throws FormatError for a later version
 */
export function parseKeyFiles(place: string, kind: KeyFileKind, copies: readonly KeyFileCopy[]): KeyFile[] {
  const intact: KeyFile[] = [];
  let later: FormatError | undefined;
  for (const { name, bytes } of copies) {
    if (bytes === undefined) continue;
    const { format, version, keyId, dataKeyId, sealed, sum, history } = parseObject(bytes);
    if (format !== kind.format || typeof version !== 'number') continue;
    const isIntact = sum === sumOf(authenticated(format, version, keyId, dataKeyId), sealed);
    if (version > kind.version) {
      const message = `Cannot open ${place}: ${name} has version ${version}, and this release reads version ${kind.version}`;
      later = new FormatError(message, { file: name, found: version, supported: kind.version });
      if (isIntact) throw later;
    }
    if (!isIntact || version !== kind.version) continue;
    if (typeof keyId === 'string' && typeof dataKeyId === 'string' && typeof sealed === 'string') {
      intact.push({ name, bytes, keyId, dataKeyId, sealed, history: decodeHistory(history, keyId, sum) });
    }
  }
  if (intact.length === 0 && later !== undefined) throw later;
  return intact;
}

/** Returns the data key of one copy, or undefined if none of the keys opens it. */
export function unsealDataKey(kind: KeyFileKind, file: KeyFile, keys: Keys): SecretKey | undefined {
  const key = keys.find(({ id }) => id === file.keyId);
  const bytes = Buffer.from(file.sealed, 'hex');
  if (key === undefined || bytes.length < NONCE_BYTES) return undefined;
  const head = Buffer.from(authenticated(kind.format, kind.version, file.keyId, file.dataKeyId));
  const [nonce, sealed] = [bytes.subarray(0, NONCE_BYTES), bytes.subarray(NONCE_BYTES)];
  const plain = unseal(key.derive('key file'), nonce, sealed, head);
  return plain === undefined ? undefined : importKey(plain);
}

/**
 * Returns the data key of a place. One intact copy suffices. If the copies hold different data keys, the one that the
 * stored data uses wins, and in an empty place the first. Copies that only differ in the user's key are left by an
 * interrupted `changeKey`, and both count.
 *
 * @throws NokvError NOKV_DENIED if no key fits; FormatError; CorruptionError if no intact copy belongs to the stored
 * data
 */
export function openKeyFiles(request: KeyFilesRequest): OpenedKeyFiles {
  const { place, kind, copies, keys, known, usedIds = [] } = request;
  const opened = parseKeyFiles(place, kind, copies)
    .map((file) => ({ file, dataKey: unsealDataKey(kind, file, keys) }))
    // A copy that names one of the keys and does not open with it was altered.
    .filter(({ file, dataKey }) => dataKey !== undefined || !keys.some(({ id }) => id === file.keyId));
  const intact = opened.map(({ file }) => file);
  const wanted = usedIds.length > 0 ? usedIds : [intact[0]?.dataKeyId];
  const fitting = opened.filter(({ file }) => wanted.includes(file.dataKeyId));
  if (fitting[0] === undefined) throw lostKeyFile(place);
  for (const { file, dataKey = known } of fitting) {
    if (dataKey?.id !== file.dataKeyId) continue;
    const others = copies
      .map(({ name }) => name)
      .filter((name) => !intact.some((one) => one.name === name && one.dataKeyId === dataKey.id));
    const conflicting = others.filter((name) => fitting.some((one) => one.file.name === name));
    const replaceable = others.filter((name) => !conflicting.includes(name));
    const difference = describeDifference(copies, intact, file);
    return { dataKey, file, replaceable, conflicting, difference };
  }
  const reason = keys.length === 0 && known === undefined ? 'key-missing' : 'key-wrong';
  throw keyError(place, kind.option, reason, fitting[0].file.keyId);
}

/** A process that holds a data key reads its key files again at this interval. */
export const KEY_FILES_CHECK_MS = 10_000;

/**
 * Compares the copies with a data key that the caller holds. `own` is an intact copy of that key, if there is one.
 * `lost` names the missing and damaged copies. A copy of another data key is neither. @throws FormatError
 */
export function surveyKeyFiles(
  place: string,
  kind: KeyFileKind,
  copies: readonly KeyFileCopy[],
  dataKeyId: string,
): { readonly own: KeyFile | undefined; readonly lost: readonly string[] } {
  const intact = parseKeyFiles(place, kind, copies);
  return {
    own: intact.find((file) => file.dataKeyId === dataKeyId),
    lost: copies.map(({ name }) => name).filter((name) => intact.every((file) => file.name !== name)),
  };
}

function describeDifference(
  copies: readonly KeyFileCopy[],
  intact: readonly KeyFile[],
  good: KeyFile,
): string | undefined {
  for (const { name, bytes } of copies) {
    const file = intact.find((one) => one.name === name);
    if (file === undefined) return `the key file ${name} is ${bytes === undefined ? 'missing' : 'damaged'}`;
    if (file.dataKeyId !== good.dataKeyId) return `the key file ${name} holds another data key than ${good.name}`;
    if (file.keyId !== good.keyId) {
      return `the key file ${name} needs key ${file.keyId}, and ${good.name} key ${good.keyId}: repeat the change of the key`;
    }
  }
  return undefined;
}

export function lostKeyFile(place: string): CorruptionError {
  const what = 'both key files are missing, damaged, or belong to other data';
  const hint =
    'Put back a copy of its own NOKV-KEY. No repair can read the data without that file. ' +
    'If a program or a follower still has it open, leave that running, because it puts the key files back';
  return new CorruptionError(what, { file: place, offset: 0 }, { hint });
}
