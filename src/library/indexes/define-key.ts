/** Stores the option `key` of `define`. format/row-key.ts derives and checks the keys of rows. */

import { OWN_SYNC } from '../../base/arguments/checks.js';
import { NokvError } from '../../base/errors.js';
import { CollectionKeys } from './collection-keys.js';
import { type Definition, encodeDefinition, type RowForm } from './format/definition.js';
import { isSameKey, type KeyFields, MOVING_ROWS, mustHoldKey, otherKey, shownKeyFields } from './format/row-key.js';
import type { IndexHost } from './host.js';
import { hasRows } from './maintenance/steps.js';
import { mustHaveNoIngest } from './upgrade/ingest-lease.js';

/** Returns why a definition cannot have format 3 yet, and the step that allows it. */
export const olderReleaseOf = ({ isEmbedded }: IndexHost): [reason: string, step: string] =>
  isEmbedded
    ? ['another process of the database may run release 0.10.0', 'Upgrade all processes']
    : ['the cluster version is too low', 'Run `nokv cluster upgrade`'];

/**
 * Call it before a definition gets the key of `form`. Release 0.10.0 would refuse that definition.
 * @throws (rejects) NokvError NOKV_INVALID if the key encoding cannot hold the key, NOKV_FORMAT if 0.10.0 may take part
 */
export async function mustAllowKey(host: IndexHost, collection: string, form: RowForm): Promise<void> {
  mustHoldKey(collection, form);
  if (form.key === undefined || (await host.allowsObjectRows())) return;
  const [reason, step] = olderReleaseOf(host);
  throw new NokvError('NOKV_FORMAT', `Cannot define collection "${collection}" with a key: ${reason}`, {
    details: { collection },
    hint: `${step}, or omit the option key`,
  });
}

/**
 * Returns a stored definition that has the requested key, if there is one. A collection without a key and without rows
 * gets it here. Every writer validates the definition, so no row can slip in unchecked.
 * @throws (rejects) NokvError NOKV_INVALID if the collection has another key, rows but no key, or a running ingest;
 * as `mustAllowKey`
 */
export async function withKey(
  host: IndexHost,
  name: string,
  found: Definition,
  key: KeyFields | undefined,
): Promise<Definition> {
  if (key === undefined || isSameKey(found.key, key)) return found;
  if (found.key !== undefined) throw otherKey(name, found.key);
  await mustAllowKey(host, name, { ...found, key });
  const keys = new CollectionKeys(host, name, found);
  return keys.transaction(async (transaction) => {
    const now = keys.definitionOf(await transaction.get(keys.definitionKey));
    if (isSameKey(now.key, key)) return now;
    if (now.key !== undefined) throw otherKey(name, now.key);
    if (now.isAdopting || (await hasRows(transaction, keys.format.prefix))) {
      const reason = `it has rows, so adding the key ${shownKeyFields(key)} needs a higher version`;
      throw new NokvError('NOKV_INVALID', `Cannot define collection "${name}": ${reason}`, {
        details: { collection: name, option: 'key' },
        hint: `Raise the option version, and give an upgrade function that copies the key of each row into its fields. ${MOVING_ROWS}`,
      });
    }
    await mustHaveNoIngest(keys, transaction);
    transaction.put(keys.definitionKey, encodeDefinition({ ...now, key }));
    return { ...now, key };
  }, OWN_SYNC);
}
