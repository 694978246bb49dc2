/**
 * Keeps the rows of encrypted stores out of a plain target, unless the user has asked for one. The cluster record says
 * whether a store has had a key, and every connection keeps that record current.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import type { ClusterRecord } from '../../cluster/rpc/messages/cluster-record.js';
import { encryptionRuleOf } from '../../cluster/rpc/messages/key-rule.js';

/**
 * A plain target counts as wanted if `env` has an empty list for `backupKey`, which `false` and `none` produce. The
 * record must not be blank. @throws NokvError NOKV_INVALID if the cluster is encrypted
 */
export function refusePlainTarget(env: Env, record: ClusterRecord, target: ObjectStore): void {
  if (target.sealing !== undefined || env.keys?.backupKey !== undefined) return;
  const rule = encryptionRuleOf(record);
  if (rule !== 'backups' && rule !== 'all') return;
  const message = `Cannot back up into ${target.location} without a key: the cluster is encrypted`;
  throw new NokvError('NOKV_INVALID', message, {
    hint: 'Give --backup-key-file, with a new target if this one is plain. To store the rows unencrypted, give --backup-key-file none',
    details: { option: 'backupKey' },
  });
}
