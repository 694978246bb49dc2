/**
 * The encryption rule of a cluster says which plain files need an explicit `none`. It is a setting of the cluster
 * record.
 *
 *   unset     No store has had a key.
 *   backups   A store has had a key, so a plain backup target is refused.
 *   all       Every store has had a key, so a new store without one is refused too.
 *   lifted    An administrator allows plain files.
 *
 * Stores advance the rule without changing its revision, so the later rule in this list wins. An administrator raises
 * the revision.
 */

/** The part of a cluster record that holds the rule. */
interface Ruled {
  readonly encryption?: { readonly value: number; readonly revision: number };
}

/** In the order of their numbers on the wire and on disk. */
export const ENCRYPTION_RULES = ['unset', 'backups', 'all', 'lifted'] as const;
export type EncryptionRule = (typeof ENCRYPTION_RULES)[number];

export function encryptionRuleOf({ encryption }: Ruled): EncryptionRule {
  return ENCRYPTION_RULES[encryption?.value ?? 0] as EncryptionRule;
}

/**
 * Returns a copy of the record with the rule. A store passes the present revision, and an administrator a higher one.
 */
export function withEncryptionRule<R extends Ruled>(
  record: R,
  rule: EncryptionRule,
  revision = record.encryption?.revision ?? 0,
): R {
  return { ...record, encryption: { value: ENCRYPTION_RULES.indexOf(rule), revision } };
}
