/**
 * The two key files of a workdir (base/crypto/key-file.ts). The process that creates the database writes them under the
 * workdir's lock. Later changes happen while programs run, so they take a lock of their own: that of the subdirectory
 * KEY_LOCK_NAME.
 */

import {
  encodeKeyFile,
  type KeyFile,
  type KeyFileCopy,
  type KeyHistory,
  lostKeyFile,
  mergeHistories,
  type OpenedKeyFiles,
  openKeyFiles,
  parseKeyFiles,
  surveyKeyFiles,
  WORKDIR_KEY_FILE,
} from '../../base/crypto/key-file.js';
import { newKey } from '../../base/crypto/secret-key.js';
import { keyError } from '../../base/encryption-keys/key-errors.js';
import type { Keys, SecretKey, WorkdirEncryption } from '../../base/encryption-keys/key-types.js';
import { keysOf } from '../../base/encryption-keys/keys.js';
import type { Env, Fs } from '../../base/env.js';
import { CorruptionError, IoError, NokvError } from '../../base/errors.js';
import { KEY_LOCK_NAME, WORKDIR_KEY_NAMES } from '../../base/files/marker-names.js';
import { lockOffThread, lockPatiently } from '../../base/files/patient-lock.js';
import { writeDraftSteps } from '../../base/files/replace-file.js';
import { directorySync, runBlocking, runOffThread, type SyncSteps } from '../../base/files/sync-steps.js';
import { CURRENT_NAME, manifestName, parseFileName } from '../files/file-names.js';
import { readCurrent } from '../manifest/current.js';
import { PLAIN_LOG, readLabel } from './label.js';

/**
 * Returns the encryption of a workdir, or undefined if the workdir has no database yet, or is plain and no key was
 * given. It writes nothing. @throws NokvError NOKV_DENIED; CorruptionError if the key files are lost; FormatError,
 * IoError
 */
export function readEncryption(env: Env, workdir: string): WorkdirEncryption | undefined {
  const opened = openKeys(env, workdir, keysOf(env, 'encryptionKey'));
  if (opened === undefined) return undefined;
  const { dataKey, file, difference } = opened;
  return { workdir, dataKey, keyId: file.keyId, keyFile: file.bytes, difference };
}

/**
 * Gives a workdir without a database a data key, which the first key of `env` opens. The caller holds the lock. @throws
 * IoError
 */
export async function createKeyFiles(env: Env, workdir: string): Promise<WorkdirEncryption> {
  const [dataKey, key] = [newKey(env), keysOf(env, 'encryptionKey')[0] as SecretKey];
  const bytes = encodeKeyFile(env, WORKDIR_KEY_FILE, dataKey, key, { keyIds: [], isComplete: true });
  await runOffThread(writeCopiesSteps(env.fs, workdir, WORKDIR_KEY_NAMES, bytes));
  return { workdir, dataKey, keyId: key.id, keyFile: bytes, difference: undefined };
}

/**
 * Replaces a missing, damaged or foreign key file by a copy of the good one. A failure is only logged, because one file
 * suffices.
 */
export async function repairKeyFiles(env: Env, workdir: string): Promise<void> {
  try {
    await withKeyLock(env, workdir, async () => {
      const opened = openKeys(env, workdir, keysOf(env, 'encryptionKey'));
      if (opened?.difference === undefined) return;
      const { replaceable, file, difference } = opened;
      await runOffThread(writeCopiesSteps(env.fs, workdir, replaceable, file.bytes, file.name));
      const event = replaceable.length > 0 ? 'key file repaired' : 'key files differ';
      env.log.write('warn', event, { workdir, message: difference });
    });
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    env.log.write('warn', 'key file not repaired', { workdir, message: error.message });
  }
}

/**
 * Seals the data key of a workdir with `to`. The workdir may be in use. After an interruption, `to` or a key of `from`
 * opens it. Resolves to the id of the key that it had.
 * @throws (rejects) the errors of `readEncryption`; NokvError NOKV_NOT_FOUND; LockedError during another change
 */
export async function changeWorkdirKey(env: Env, workdir: string, from: Keys, to: SecretKey): Promise<string> {
  const open = (): OpenedKeyFiles => {
    const opened = openKeys(env, workdir, [to, ...from]);
    if (opened === undefined) {
      const message = `Cannot change the key of ${workdir}: there is no database`;
      throw new NokvError('NOKV_NOT_FOUND', message, { details: { workdir } });
    }
    const [other] = opened.conflicting;
    if (other === undefined) return opened;
    const place = { file: env.fs.join(workdir, other), offset: 0 };
    throw new CorruptionError('the key files belong to two databases', place, {
      hint: 'Files of another workdir were copied into this one. Move them and their key file away',
    });
  };
  // A wrong key must not even create the lock.
  const previous = open().file.keyId;
  await withKeyLock(env, workdir, () => {
    const { dataKey, file } = open();
    // The copy that is known to be good is replaced last.
    const names = [...WORKDIR_KEY_NAMES.filter((name) => name !== file.name), file.name];
    const stored = readSealedDataKeys(env.fs, workdir).find(({ dataKeyId }) => dataKeyId === dataKey.id);
    const bytes = encodeKeyFile(env, WORKDIR_KEY_FILE, dataKey, to, stored?.history ?? file.history);
    return runOffThread(writeCopiesSteps(env.fs, workdir, names, bytes, file.name));
  });
  return previous;
}

/** What the key files of a workdir say about one data key. */
export interface SealedDataKey {
  readonly dataKeyId: string;
  /** The keys that open it now. There are several after an interrupted change. */
  readonly keyIds: readonly string[];
  readonly history: KeyHistory;
}

/**
 * Reads the ids in the key files, and needs no key. The drafts that an interrupted change has left count too, because
 * they open the data like any copy. @throws FormatError
 */
export function readSealedDataKeys(fs: Fs, workdir: string): SealedDataKey[] {
  const names = WORKDIR_KEY_NAMES.flatMap((name) => [name, `${name}.tmp`]);
  const copies = names.map((name) => readCopy(fs.plain ?? fs, workdir, name));
  // A copy that cannot be read now may name another key.
  const ofUnread = { keyIds: [], isComplete: copies.every(({ failure }) => failure === undefined) };
  const byDataKey = Map.groupBy(parseKeyFiles(workdir, WORKDIR_KEY_FILE, copies), ({ dataKeyId }) => dataKeyId);
  return [...byDataKey].map(([dataKeyId, files]) => ({
    dataKeyId,
    keyIds: [...new Set(files.map(({ keyId }) => keyId))],
    history: mergeHistories([...files.map(({ history }) => history), ofUnread]),
  }));
}

/** The content of a key file, and the id of the key that opens it. */
export type KeyFileContent = Pick<KeyFile, 'bytes' | 'keyId'>;

/**
 * Reads the key files of an open database, and puts back the lost ones if its data is still there. They get the content
 * of the other copy, or else `last`. The data key is never sealed again, because the key of this process may have been
 * retired. Resolves to the next `last`. While one copy is intact, a failure to write the other is only logged.
 * @throws (rejects) LockedError during a change of the key; FormatError, IoError
 */
export async function keepKeyFiles(
  env: Env,
  encryption: WorkdirEncryption,
  last: KeyFileContent,
): Promise<KeyFileContent> {
  const [plain, { workdir }] = [{ ...env, fs: env.fs.plain ?? env.fs }, encryption];
  const { own, lost } = surveyWorkdir(plain.fs, encryption);
  // Taking the lock would create a workdir that was deleted, so the proof comes first.
  if (lost.length === 0) return own ?? last;
  try {
    return await withKeyLock(plain, workdir, () => runOffThread(putBackSteps(plain, encryption, own ?? last)));
  } catch (error) {
    if (own === undefined || !(error instanceof NokvError)) throw error;
    env.log.write('warn', 'key file not repaired', { workdir, message: error.message });
    return own;
  }
}

/**
 * Does the work of `keepKeyFiles` in a process that is exiting, if no intact copy is left. @throws LockedError,
 * FormatError, IoError
 */
export function keepKeyFilesBlocking(env: Env, encryption: WorkdirEncryption, last: KeyFileContent): void {
  const fs = env.fs.plain ?? env.fs;
  const { own, lost } = surveyWorkdir(fs, encryption);
  if (own !== undefined || lost.length === 0) return;
  const lock = fs.lockDirectory(makeKeyLockDirectory(fs, encryption.workdir));
  try {
    runBlocking(putBackSteps({ ...env, fs }, encryption, last));
  } finally {
    lock.release();
  }
}

/**
 * Returns an intact copy of the data key, and the names of the copies that are proven to be lost while the data
 * remains.
 */
function surveyWorkdir(
  fs: Fs,
  { workdir, dataKey }: WorkdirEncryption,
): { readonly own: KeyFile | undefined; readonly lost: readonly string[] } {
  const copies = WORKDIR_KEY_NAMES.map((name) => readCopy(fs, workdir, name));
  const { own, lost } = surveyKeyFiles(workdir, WORKDIR_KEY_FILE, copies, dataKey.id);
  // A failed read proves no loss. The file may hold the result of a change of the key.
  const proven = lost.filter((name) => copies.some((copy) => copy.name === name && copy.failure === undefined));
  const hasData = proven.length > 0 && usedIdsOf(fs, workdir, namesIn(fs, workdir)).includes(dataKey.id);
  return { own, lost: hasData ? proven : [] };
}

/** The caller holds the key lock. The files are read again, because the key may have been changed before that. */
function* putBackSteps(
  { fs, log }: Env,
  encryption: WorkdirEncryption,
  last: KeyFileContent,
): SyncSteps<KeyFileContent> {
  const { workdir } = encryption;
  const { own, lost } = surveyWorkdir(fs, encryption);
  const content = own ?? last;
  if (lost.length === 0) return content;
  yield* writeCopiesSteps(fs, workdir, lost, content.bytes, own?.name);
  const fields = { workdir, files: lost.join(', '), keyId: content.keyId };
  log.write('warn', 'lost key files put back', fields);
  return content;
}

const namesIn = (fs: Fs, workdir: string): readonly string[] =>
  fs.stat(workdir)?.isDirectory === true ? fs.list(workdir) : [];

function openKeys(env: Env, workdir: string, keys: Keys): OpenedKeyFiles | undefined {
  const fs = env.fs.plain ?? env.fs;
  // The listing comes first, because a process that creates the database writes the key files before all others.
  const names = namesIn(fs, workdir);
  const copies = WORKDIR_KEY_NAMES.map((name) => readCopy(fs, workdir, name));
  const hasData = names.some(isDataName);
  const usedIds = hasData ? usedIdsOf(fs, workdir, names) : [];
  if (usedIds[0] === PLAIN_LOG || copies.every(({ bytes }) => bytes === undefined)) {
    if (usedIds[0] !== undefined && usedIds[0] !== PLAIN_LOG) throw lostKeyFile(workdir);
    if (hasData && keys.length > 0) throw keyError(workdir, 'encryptionKey', 'not-encrypted');
    return undefined;
  }
  const request = { place: workdir, kind: WORKDIR_KEY_FILE, copies, keys, known: env.dataKey };
  const failure = copies.find((copy) => copy.failure !== undefined)?.failure;
  const intact = parseKeyFiles(workdir, WORKDIR_KEY_FILE, copies);
  if (failure !== undefined && intact.length === 0) throw failure;
  const opened = openKeyFiles({ ...request, usedIds: usedIds.slice(0, 1) });
  const conflicting = opened.replaceable.filter((name) =>
    intact.some((file) => file.name === name && usedIds.includes(file.dataKeyId)),
  );
  const replaceable = opened.replaceable.filter((name) => !conflicting.includes(name));
  return { ...opened, replaceable, conflicting };
}

/** A manifest alone is no data, because a crash may have left it before the database was created. */
function isDataName(name: string): boolean {
  const kind = parseFileName(name)?.kind;
  return name === CURRENT_NAME || (kind !== undefined && kind !== 'manifest');
}

/** An unreadable copy counts as a damaged one, as long as the other is intact. */
function readCopy(fs: Fs, workdir: string, name: string): KeyFileCopy & { failure?: IoError } {
  const path = fs.join(workdir, name);
  try {
    return { name, bytes: fs.stat(path) === undefined ? undefined : fs.readFile(path) };
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
    return { name, bytes: new Uint8Array(0), failure: error };
  }
}

/**
 * Returns the labels of the manifests, beginning with the live one. If no manifest has a label, it returns that of a
 * data file.
 */
function usedIdsOf(fs: Fs, workdir: string, names: readonly string[]): string[] {
  const labelOf = (name: string): string | undefined => unlessFailed(() => readLabel(fs, fs.join(workdir, name)));
  const current = unlessFailed(() => readCurrent(fs, workdir));
  const manifests = new Set([
    ...(current === undefined ? [] : [manifestName(current)]),
    ...names.filter((name) => parseFileName(name)?.kind === 'manifest'),
  ]);
  const ids = [...manifests].flatMap((name) => labelOf(name) ?? []);
  for (const name of names) {
    const id = ids.length === 0 && parseFileName(name) !== undefined ? labelOf(name) : undefined;
    if (id !== undefined) ids.push(id);
  }
  return ids;
}

/** A writer may have replaced the file meanwhile. The reader of a file that is needed reports any lasting error. */
function unlessFailed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return undefined;
  }
}

/**
 * Each file is durable before the next is touched. The files take the owner and the mode of `model`, if that is given.
 */
function* writeCopiesSteps(
  fs: Fs,
  workdir: string,
  names: readonly string[],
  bytes: Uint8Array,
  model?: string,
): SyncSteps {
  for (const name of names) {
    const [path, draft] = [fs.join(workdir, name), fs.join(workdir, `${name}.tmp`)];
    yield* writeDraftSteps(fs, draft, bytes, model && fs.join(workdir, model));
    fs.rename(draft, path);
    yield directorySync(fs, workdir);
  }
}

/** The directory stays, because its removal could race with the next holder. */
function makeKeyLockDirectory(fs: Fs, workdir: string): string {
  const directory = fs.join(workdir, KEY_LOCK_NAME);
  fs.makeDirectory(directory, fs.accessOf?.(workdir));
  return directory;
}

async function withKeyLock<T>(env: Env, workdir: string, work: () => Promise<T>): Promise<T> {
  const { fs } = env;
  const directory = makeKeyLockDirectory(fs, workdir);
  const lock = await lockPatiently(() => lockOffThread(fs, directory), env.clock, env.log);
  try {
    return await work();
  } finally {
    lock.release();
  }
}
