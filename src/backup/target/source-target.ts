/** Opens the target into which a database is backed up. The rules for its key depend on the database. */

import { keysOf, withKeys } from '../../base/encryption-keys/keys.js';
import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import type { DbParts } from '../../engine/parts.js';
import { inheritedKey } from '../sealed/inherited-key.js';
import { openTarget, type TargetOptions } from './target.js';

type Source = Pick<DbParts, 'env' | 'workdir'>;

export const isEncrypted = ({ env }: Source): boolean => env.encryption !== undefined;

/** Like `openTarget`. @throws (rejects) NokvError NOKV_INVALID for a plain target of an encrypted database */
export async function openTargetOf(source: Source, target: string, options: TargetOptions): Promise<ObjectStore> {
  const { workdir } = source;
  const env = withKeys(source.env, options);
  const keys = keysOf(env, 'backupKey');
  if (keys.length === 0 && isEncrypted(source)) {
    throw new NokvError('NOKV_INVALID', `Cannot back up ${workdir} without a key: it is encrypted`, {
      hint: 'Give a key for the target, or leave that out to use the key of the database',
      details: { option: 'backupKey' },
    });
  }
  if (env.keys?.backupKey !== undefined) return openTarget(env, target, options);
  return openTarget(env, target, options, () => inheritedKey(env.fs, workdir, keys, target));
}
