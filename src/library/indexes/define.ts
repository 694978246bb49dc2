/**
 * Implements `define`: stores or verifies the definition of a collection, and adopts the rows of a plain collection.
 */

import { OWN_SYNC } from '../../base/arguments/checks.js';
import { shownValue } from '../../base/arguments/early-checks.js';
import { hasCode, NokvError, rangeError, typeError } from '../../base/errors.js';
import { KEY_BYTES_MAX } from '../../base/limits.js';
import { IN_METADATA } from '../../base/rows/metadata-key.js';
import { BYTE_ROWS } from '../encoding/call-options.js';
import { decodeRecord, mustMatchRecord, recordKeyOf } from '../encoding/encoding-record.js';
import type { ByteRow } from '../queries/row-source.js';
import { CollectionKeys, unfinishedAdoption } from './collection-keys.js';
import { declaredShapes, declareIndexes } from './declared-indexes.js';
import { mustAllowKey, olderReleaseOf, withKey } from './define-key.js';
import { adoptionTrial, checkedVersion, mustAllowVersion, withVersion } from './define-version.js';
import { DefinedRows } from './defined-rows.js';
import {
  decodeDefinition,
  type Definition,
  DEFINITION_FORMAT,
  encodeDefinition,
  type Encodings,
  KEY_ENCODINGS,
  NO_ENCODINGS,
  type RowForm,
  VALUE_ENCODINGS,
} from './format/definition.js';
import { indexedValue } from './format/entries.js';
import { internalPrefixOf } from './format/layout.js';
import { checkedKey, mustMatchKey } from './format/row-key.js';
import type { ByteReads, ByteTransaction, IndexHost } from './host.js';
import { resumeSweep } from './maintenance/backfill.js';
import { checkStepOptions, hasRows, readStep, stepsOf } from './maintenance/steps.js';
import { TYPE_ONLY } from './row-type.js';
import { checkSchema } from './schema/validate.js';
import type { AnyDefineOptions } from './types.js';
import { fixedExpiry } from './write/writes.js';

/** This encoding keeps numeric keys in their order. */
const DEFAULT_KEY_ENCODING = 'ordered';

/** It writes nothing if the collection is already defined, so read-only databases and roles can call it. */
export async function define(host: IndexHost, name: string, options: AnyDefineOptions = {}): Promise<DefinedRows> {
  checkOptions(options);
  const { keyEncoding, valueEncoding, adopt: mayAdopt = false } = options;
  const schema = options.schema?.['~standard'].vendor === TYPE_ONLY ? undefined : options.schema;
  const [key, shapes] = [checkedKey(options.key), declaredShapes(options.indexes)];
  const request = { keyEncoding, valueEncoding, key, version: checkedVersion(options), mayAdopt };
  const unknown = new CollectionKeys(host, name, encodingsOf(request, NO_ENCODINGS));
  const found = await unknown.read((transaction) => inspect(unknown, transaction, request));
  let { definition } = found;
  if (!found.isStored) {
    await mustAllowVersion(host, name, request.version);
    const proposed = new CollectionKeys(host, name, { ...(await newEncodingsOf(unknown, request)), key });
    await mustAllowKey(host, name, proposed.form);
    if (definition.isAdopting) {
      const adopted = new CollectionKeys(host, name, { ...proposed.form, key: definition.key });
      await mustBeAdoptable(adopted, options, adoptionTrial(proposed, definition, { options, shapes }));
    }
    definition = await proposed.transaction(async (transaction) => {
      const now = await inspect(proposed, transaction, request);
      if (now.isStored) return now.definition;
      transaction.put(proposed.definitionKey, encodeDefinition(now.definition));
      // The definition replaces the record of the plain collection, which would otherwise outlive a `drop`.
      const recordKey = recordKeyOf(proposed.plainPrefix);
      if ((await transaction.get(recordKey, IN_METADATA)) !== undefined) transaction.del(recordKey, IN_METADATA);
      return now.definition;
    }, OWN_SYNC);
  }
  const adoptFirst = (form: RowForm): Promise<void> => adopt(new CollectionKeys(host, name, form), options);
  definition = await withVersion(host, name, definition, { options, key, shapes, adopt: adoptFirst });
  definition = await withKey(host, name, definition, key);
  // Only now are the encodings certain, because another program may have stored its definition first.
  const keys = new CollectionKeys(host, name, definition, schema);
  if (definition.isAdopting) await adopt(keys, options);
  await resumeSweep(keys, definition);
  const collection = new DefinedRows(keys);
  await declareIndexes(collection, shapes, options);
  return collection;
}

/** What the caller demands of the definition. */
interface Request {
  readonly keyEncoding: Encodings['keyEncoding'] | undefined;
  readonly valueEncoding: Encodings['valueEncoding'] | undefined;
  readonly key: RowForm['key'];
  readonly version: RowForm['version'];
  readonly mayAdopt: boolean;
}

const encodingsOf = (request: Request, fallback: Encodings): Encodings => ({
  keyEncoding: request.keyEncoding ?? fallback.keyEncoding,
  valueEncoding: request.valueEncoding ?? fallback.valueEncoding,
});

/**
 * Chooses the encodings of a new collection. Release 0.10.0 cannot read `object`, so the values default to `msgpack`
 * while it may take part. @throws (rejects) NokvError NOKV_FORMAT if the caller demands `object` then
 */
async function newEncodingsOf({ host, name }: CollectionKeys, request: Request): Promise<Encodings> {
  const { keyEncoding = DEFAULT_KEY_ENCODING, valueEncoding = 'object' } = request;
  if (valueEncoding !== 'object' || (await host.allowsObjectRows())) return { keyEncoding, valueEncoding };
  if (request.valueEncoding === undefined) return { keyEncoding, valueEncoding: 'msgpack' };
  const [reason, step] = olderReleaseOf(host);
  throw new NokvError('NOKV_FORMAT', `Cannot define collection "${name}" with valueEncoding "object": ${reason}`, {
    details: { collection: name },
    hint: `${step}, or use the valueEncoding "msgpack"`,
  });
}

function checkOptions(options: AnyDefineOptions): void {
  if ('~standard' in Object(options)) {
    throw typeError('Cannot define: pass the schema as an option, as in { schema: User }');
  }
  checkStepOptions(options, 'keyEncoding', 'valueEncoding', 'adopt', 'schema', 'key', 'indexes', 'version', 'upgrade');
  const { keyEncoding, valueEncoding, adopt: mayAdopt = false, schema } = options;
  if (schema !== undefined) checkSchema(schema);
  if (keyEncoding !== undefined && !KEY_ENCODINGS.includes(keyEncoding)) {
    throw typeError(
      `Cannot define: keyEncoding must be one of ${KEY_ENCODINGS.join(', ')}, not ${shownValue(keyEncoding)}`,
    );
  }
  if (valueEncoding !== undefined && !VALUE_ENCODINGS.includes(valueEncoding)) {
    throw typeError(`Cannot define: valueEncoding must be object, json or msgpack, not ${shownValue(valueEncoding)}`);
  }
  if (typeof mayAdopt !== 'boolean') throw typeError('Cannot define: adopt must be true or false');
}

/**
 * Returns the stored definition, or the one to store. @throws NokvError NOKV_INVALID if `define` must refuse the
 * collection
 */
async function inspect(
  keys: CollectionKeys,
  reads: ByteReads,
  request: Request,
): Promise<{ readonly definition: Definition; readonly isStored: boolean }> {
  const { mayAdopt } = request;
  const refusal = (reason: string, hint: string): NokvError =>
    new NokvError('NOKV_INVALID', `Cannot define collection "${keys.name}": ${reason}`, {
      details: { collection: keys.name },
      hint,
    });
  const bytes = await reads.get(keys.definitionKey);
  const hasPlainRows = await hasRows(reads, keys.plainPrefix);
  if (bytes !== undefined) {
    const stored = decodeDefinition(bytes, keys.name);
    const expected = { ...encodingsOf(request, stored), version: stored.version };
    const definition = new CollectionKeys(keys.host, keys.name, expected).definitionOf(bytes);
    if (definition.isAdopting && !mayAdopt) throw unfinishedAdoption(keys.name);
    if (definition.isAdopting || !hasPlainRows) return { definition, isStored: true };
    throw refusal(
      'a plain handle has written rows to it since it was defined',
      'Stop the program that still calls collection with this name. Then save and delete its rows, as docs/guides/indexes.md describes',
    );
  }
  if (hasPlainRows && !mayAdopt) {
    throw refusal('a plain collection of this name has rows', 'Stop its writers, and pass adopt: true');
  }
  // Bytes often decode under a wrong encoding too: the JSON text 1 is the number 49 in MessagePack.
  if (hasPlainRows && (request.keyEncoding === undefined || request.valueEncoding === undefined)) {
    throw refusal('adopt needs both keyEncoding and valueEncoding', 'Pass the encodings that the rows already have');
  }
  if (hasPlainRows) {
    const prefix = keys.plainPrefix;
    mustMatchRecord(decodeRecord(await reads.get(recordKeyOf(prefix), IN_METADATA), prefix), keys.encodings, prefix);
  }
  if (await hasRows(reads, internalPrefixOf(keys.plainPrefix))) {
    throw refusal(
      'it has rows or index entries but no definition',
      'Finish the import, ingest or clear that was interrupted. ' +
        'After a repair or a recovery, see "A lost definition" in docs/operations/disasters.md',
    );
  }
  const generation = keys.host.env.random.u32();
  const empty = { generation, nextId: 1, indexes: [], garbage: [], isAdopting: hasPlainRows };
  // Adopted rows have version 1. A higher version, with its key, is then reached by an upgrade.
  const { key, version }: Partial<Request> = hasPlainRows && request.version !== undefined ? {} : request;
  return {
    definition: { format: DEFINITION_FORMAT, ...keys.encodings, key, version, ...empty },
    isStored: false,
  };
}

/**
 * Decodes every plain row before the first one moves, because the stored encodings can never be changed. `tryUpgrade`
 * receives each row under the key that it will have after its move.
 */
async function mustBeAdoptable(
  keys: CollectionKeys,
  options: AnyDefineOptions,
  tryUpgrade: ((row: ByteRow) => Promise<void>) | undefined,
): Promise<void> {
  const { plainPrefix: prefix } = keys;
  const format = BYTE_ROWS.with(keys.encodings, prefix);
  const keyBytesMax = KEY_BYTES_MAX - (keys.format.prefix.length - prefix.length);
  for await (const rows of stepsOf(keys.host, { prefix }, options)) {
    for (const { key, value } of rows) {
      try {
        format.valueFrom(value, format.keyFrom(key));
      } catch (error) {
        throw hasCode(error, 'NOKV_ENCODING') ? undecodable(keys, error as Error) : error;
      }
      if (key.length > keyBytesMax) {
        throw rangeError(`Cannot adopt collection "${keys.name}": a stored key exceeds ${keyBytesMax} bytes`);
      }
      mustKeepKey(keys, key, value);
      if (tryUpgrade !== undefined) await tryUpgrade({ key: keys.rowKey(key.subarray(prefix.length)), value });
    }
  }
}

/** Checks a plain row against the key of the definition. @throws as `mustMatchKey` */
function mustKeepKey(keys: CollectionKeys, plainKey: Uint8Array, value: Uint8Array): void {
  if (keys.form.key === undefined) return;
  mustMatchKey(keys, keys.rowKey(plainKey.subarray(keys.plainPrefix.length)), indexedValue(keys, value));
}

function undecodable({ name: collection }: CollectionKeys, cause: Error): NokvError {
  const reason = cause.message.replace(/^Cannot/, 'cannot');
  return new NokvError('NOKV_ENCODING', `Cannot adopt collection "${collection}": ${reason}`, {
    details: { collection },
    hint: 'No row has moved. Pass the encodings that the rows already have, or change or delete that row',
    cause,
  });
}

/**
 * Moves the plain rows in atomic steps. The rows that remain are the position from which an interrupted adoption
 * resumes. The final change of the definition syncs all steps.
 */
async function adopt(keys: CollectionKeys, { signal, onProgress }: AnyDefineOptions): Promise<void> {
  let after: Uint8Array | undefined;
  let rows = 0;
  do {
    signal?.throwIfAborted();
    const step = await keys.transaction((transaction) => moveRows(keys, transaction, after), keys.stepOptions());
    after = step.last;
    rows += step.count;
    onProgress?.({ rows });
    await keys.host.env.clock.nextTurn();
  } while (after !== undefined);
  await keys.alter((definition) => (definition.isAdopting ? { ...definition, isAdopting: false } : definition));
}

async function moveRows(
  keys: CollectionKeys,
  transaction: ByteTransaction,
  after: Uint8Array | undefined,
): Promise<{ readonly count: number; readonly last: Uint8Array | undefined }> {
  // Once another program has finished the adoption, it may have created indexes, which a move would bypass.
  if (!keys.definitionOf(await transaction.get(keys.definitionKey)).isAdopting) return { count: 0, last: undefined };
  const { plainPrefix: prefix } = keys;
  const { rows, last } = await readStep(transaction, { prefix }, after);
  for (const { key, value, expiresAt } of rows) {
    mustKeepKey(keys, key, value);
    transaction.put(keys.rowKey(key.subarray(prefix.length)), value, fixedExpiry(expiresAt));
    if (transaction.delAnyVersion === undefined) transaction.del(key);
    else transaction.delAnyVersion(key);
  }
  return { count: rows.length, last };
}
