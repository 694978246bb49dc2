/**
 * Encrypts the files below one workdir (encrypted-file.ts), for the thread that has opened it and for its background
 * jobs.
 */

import { assert } from '../../base/assert.js';
import { importKey, secretBytes } from '../../base/crypto/secret-key.js';
import type { SecretKey, SentEncryption, WorkdirEncryption } from '../../base/encryption-keys/key-types.js';
import type { Env, FileStat, Fs, JobEnv } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { contentBytes, encodeHeader, EncryptedFile } from './encrypted-file.js';
import { encodeLabel } from './label.js';
import { SALT_BYTES } from './salt-copy.js';

/** The files that hold no rows, and that are read without a key, with their drafts. */
const PLAIN =
  /(?:^|[\\/])(?:CURRENT|LOCK|MODE\.json|MIGRATION_PROGRESS\.json|NOKV-KEY|RESTORING|\.gitignore)(?:\.[^\\/]*)?$/;

/** Returns `env` with a file system and an executor that encrypt the workdir. */
export function withEncryption(env: Env, encryption: WorkdirEncryption): Env {
  const { executor } = env;
  const sent = toSent(encryption);
  return {
    ...env,
    encryption,
    fs: encryptedFs(env, encryption.workdir, encryption.dataKey),
    executor: {
      run: (lane, job) => executor.run(lane, { encryption: sent, ...(job as object) }),
      close: () => executor.close(),
      onExit: (hook) => executor.onExit?.(hook) ?? (() => undefined),
    },
  };
}

export function toSent({ workdir, dataKey }: WorkdirEncryption): SentEncryption {
  return { workdir, dataKey: dataKey.export() };
}

/** Returns `env` with a file system for a workdir that another thread has unlocked. */
export function withSentEncryption<E extends JobEnv>(env: E, sent: SentEncryption): E {
  return { ...env, fs: encryptedFs(env, sent.workdir, importKey(sent.dataKey)) };
}

function encryptedFs(env: JobEnv, workdir: string, dataKey: SecretKey): Fs {
  const fs = env.fs.plain ?? env.fs;
  const label = encodeLabel(dataKey);
  const prefix = fs.join(workdir, 'x').slice(0, -1);
  const covers = (path: string): boolean => path.startsWith(prefix) && !PLAIN.test(path);
  const sized = (path: string, stat: FileStat | undefined): FileStat | undefined => {
    if (stat?.isFile !== true || !covers(path)) return stat;
    const bytes = contentBytes(stat.bytes);
    return { ...stat, bytes, headerBytes: stat.bytes - bytes };
  };
  const mustNotCross = (op: string, from: string, to: string): void => {
    if (covers(from) !== covers(to)) throw new IoError({ op, path: from, errno: 'EXDEV' });
  };
  const wrapper: Fs = {
    ...unchangedPartOf(fs),
    plain: fs,
    open(path, mode, limit) {
      // Another spelling of the workdir's path must not lead to a plain file.
      assert(mode === 'read' || path.startsWith(prefix), 'encryption: writes stay in the workdir');
      const file = fs.open(path, mode, limit);
      if (!covers(path)) return file;
      if (mode !== 'create') return new EncryptedFile(file, dataKey);
      return new EncryptedFile(file, dataKey, encodeHeader(label, secretBytes(env, SALT_BYTES)));
    },
    readFile(path) {
      if (!covers(path)) return fs.readFile(path);
      const file = wrapper.open(path, 'read');
      try {
        const content = new Uint8Array(file.size());
        let length = 0;
        // One read is limited to 2 GiB.
        for (let count = 1; count > 0 && length < content.length; length += count) {
          count = file.read(content, length, Math.min(content.length - length, 2 ** 30), length);
        }
        return content.subarray(0, length);
      } finally {
        file.close();
      }
    },
    stat: (path) => sized(path, fs.stat(path)),
    lstat: (path) => sized(path, fs.lstat(path)),
    link(from, to) {
      mustNotCross('link', from, to);
      fs.link(from, to);
    },
    rename(from, to) {
      mustNotCross('rename', from, to);
      fs.rename(from, to);
    },
  };
  // Locks and backup directories are plain, so their threads bypass nothing that this wrapper would do.
  const below = (user: Fs): Fs => (user === wrapper ? fs : user);
  const [lockLater, openThreads] = [fs.lockDirectoryLater?.bind(fs), fs.openThreads?.bind(fs)];
  if (lockLater) wrapper.lockDirectoryLater = (directory, user) => lockLater(directory, below(user));
  if (openThreads) wrapper.openThreads = (directory, user) => openThreads(directory, below(user));
  return wrapper;
}

type Changed =
  | 'plain'
  | 'open'
  | 'readFile'
  | 'stat'
  | 'lstat'
  | 'link'
  | 'reflink'
  | 'rename'
  | 'lockDirectoryLater'
  | 'openThreads';
type Unchanged = Omit<Fs, Changed>;

/** The type makes the compiler demand an entry for each property that `Fs` gains. */
const UNCHANGED: Record<keyof Unchanged, true> = {
  list: true,
  makeDirectory: true,
  remove: true,
  removeLater: true,
  removeDirectory: true,
  syncDirectory: true,
  syncDirectoryLater: true,
  freeBytes: true,
  lockDirectory: true,
  join: true,
  realPath: true,
  accessOf: true,
  handOver: true,
  setAccess: true,
  simulatedReadMs: true,
  simulateThread: true,
};

/** Returns the properties that only pass a call on. An optional property that `fs` lacks stays absent. */
function unchangedPartOf(fs: Fs): Unchanged {
  const properties = fs as unknown as Record<string, unknown>;
  const part: Record<string, unknown> = {};
  for (const name of Object.keys(UNCHANGED)) {
    if (typeof properties[name] === 'function') {
      part[name] = (...args: unknown[]) => (properties[name] as (...all: unknown[]) => unknown).apply(fs, args);
    } else if (properties[name] !== undefined) {
      part[name] = properties[name];
    }
  }
  return part as Unchanged;
}
