/** Decides which encryption keys a command uses. The help shows only the flags of those, although all are accepted. */

import { KEY_FLAGS, KEY_OPTIONS } from '../../base/encryption-keys/key-names.js';
import type { KeyOption } from '../../base/encryption-keys/key-types.js';
import type { TargetRules } from './target.js';

/**
 * Static properties by which a command departs from the rule: it uses the key of a workdir if it has --workdir and
 * works on no other target, and the key of a backup target if it has the S3 flags.
 */
export interface KeyRules extends TargetRules {
  /** True if the command reads files of a workdir although it has no --workdir. */
  readonly readsWorkdirFiles?: boolean;
  /** The optional flag without which the command opens no backup target. */
  readonly backupTargetFlag?: string;
  /** Names the flags with which the command takes keys instead of the common ones. */
  readonly ownKeyFlags?: string;
  /**
   * Set if the command creates workdirs that it cannot encrypt, so that it refuses the variables too. It is the hint of
   * that error.
   */
  readonly refusesKeys?: string;
}

/**
 * Returns the keys that a command uses. `known` holds its flag definitions, and `isSet` is true for a flag that the
 * user has set.
 */
export function usedKeyOptions(known: object, rules: KeyRules, isSet: (name: string) => boolean): KeyOption[] {
  const { backupTargetFlag, ownKeyFlags } = rules;
  if (ownKeyFlags !== undefined) return [];
  // The key of the workdir is the default for the target, and encrypts what a restore builds.
  if ('s3-endpoint' in known && (backupTargetFlag === undefined || isSet(backupTargetFlag))) {
    return ['encryptionKey', 'backupKey'];
  }
  const isElsewhere = !isSet('workdir') && ['cluster', 'expvar'].some(isSet);
  const opensWorkdir = rules.readsWorkdirFiles === true || ('workdir' in known && !isElsewhere);
  return opensWorkdir ? ['encryptionKey'] : [];
}

/** Returns a command of oclif's manifest without the flags of the keys that it never uses. */
export function withoutUnusedKeyFlags<C extends { readonly flags: object }>(command: C): C {
  const used = usedKeyOptions(command.flags, command as KeyRules, () => true);
  const unused: string[] = KEY_OPTIONS.filter((one) => !used.includes(one)).map((one) => KEY_FLAGS[one]);
  const flags = Object.entries(command.flags).filter(([name]) => !unused.includes(name));
  return { ...command, flags: Object.fromEntries(flags) };
}
