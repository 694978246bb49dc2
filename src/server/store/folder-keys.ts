/** Reads the ids of the keys of a node's workdir and of its set-aside folders, for `nokv key show --cluster`. */

import type { Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { plainSetAsideDirectories, setAsideDirectories } from '../../cluster/raftstore/lifecycle/set-aside.js';
import type { FolderKeys } from '../../cluster/rpc/node-views.js';
import { readSealedDataKeys } from '../../engine/encryption/key-files.js';
import { hasKeyFile } from '../../engine/files/key-file-names.js';

const NO_KEYS = { dataKeyId: '', keyIds: [], history: { keyIds: [], isComplete: false } };

/**
 * `dataKeyId` is that of the running node, or undefined for a plain node. The key files are read for each call, because
 * `nokv key change` replaces them while the node runs. A folder has one entry for each of its data keys.
 */
export function folderKeysOf(fs: Fs, workdir: string, dataKeyId: string | undefined): FolderKeys[] {
  const own = { path: workdir, isSetAside: false };
  const sealed = dataKeyId === undefined ? [] : (unlessFailed(() => encrypted(fs, own)) ?? []);
  const state = dataKeyId === undefined ? 'plain' : 'unreadable';
  const isSealed = sealed.some((one) => one.dataKeyId === dataKeyId);
  const unsealed: FolderKeys[] = isSealed ? [] : [{ ...own, ...NO_KEYS, state, dataKeyId: dataKeyId ?? '' }];
  return [...unsealed, ...sealed, ...setAsideKeys(fs, workdir)];
}

function setAsideKeys(fs: Fs, workdir: string): FolderKeys[] {
  const without = (path: string, state: FolderKeys['state']): FolderKeys[] => [
    { path, isSetAside: true, state, ...NO_KEYS },
  ];
  const paths = unlessFailed(() => setAsideDirectories(fs, workdir));
  if (paths === undefined) return without(fs.join(workdir, 'set-aside-*'), 'unreadable');
  const plain = plainSetAsideDirectories(fs, workdir);
  const keysOf = (path: string): FolderKeys[] => {
    if (!hasKeyFile(fs, path)) return plain.includes(path) ? without(path, 'plain') : [];
    const sealed = encrypted(fs, { path, isSetAside: true });
    return sealed.length > 0 ? sealed : without(path, 'unreadable');
  };
  return paths.flatMap((path) => unlessFailed(() => keysOf(path)) ?? without(path, 'unreadable'));
}

const encrypted = (fs: Fs, folder: Pick<FolderKeys, 'path' | 'isSetAside'>): FolderKeys[] =>
  readSealedDataKeys(fs, folder.path).map((keys) => ({ ...folder, state: 'encrypted', ...keys }));

function unlessFailed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return undefined;
  }
}
