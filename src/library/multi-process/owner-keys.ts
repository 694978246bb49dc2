/** Passes the keys of a member to the thread that it starts as the owner. No key ever goes to another process. */

import { importKey } from '../../base/crypto/secret-key.js';
import type { Env } from '../../base/env.js';
import type { OwnerStart } from '../../base/member-site.js';

type OwnerKeys = Pick<OwnerStart, 'keys' | 'dataKey'>;

export function ownerKeysOf({ keys, dataKey }: Env): OwnerKeys {
  return { keys: keys?.encryptionKey?.map((key) => key.export()), dataKey: dataKey?.export() };
}

export function withOwnerKeys(env: Env, { keys, dataKey }: OwnerKeys): Env {
  if (keys === undefined) return env;
  const encryptionKey = keys.map((key) => importKey(key));
  return { ...env, keys: { encryptionKey }, dataKey: dataKey && importKey(dataKey) };
}
