/**
 * Finds out whether the `--collection` of a command is a defined collection (docs/internals/indexes.md). That costs one
 * point read. The index layer loads only after a definition has been found.
 */

import { hasCode, NokvError } from '../../base/errors.js';
import type { FamilyName } from '../../engine/options.js';
import { unfinishedAdoption } from '../../library/indexes/collection-keys.js';
import { decodeDefinition, type Definition, type Encodings } from '../../library/indexes/format/definition.js';
import { definitionKeyOf } from '../../library/indexes/format/layout.js';
import type { RowStore } from '../row-store/row-store.js';
import type { ViewFlags } from './app-view.js';
import { formatPath, prefixOfPath } from './collections.js';
import type { DefinedWriter } from './defined-writer.js';

export interface DefinitionSource {
  get(
    key: Uint8Array,
    options?: { readonly columnFamily: FamilyName },
  ): Promise<{ readonly value: Uint8Array } | undefined>;
}

interface FormatFlags extends ViewFlags {
  readonly 'key-format'?: string | undefined;
  readonly 'value-format'?: string | undefined;
}

/**
 * Returns the flags with `isDefined` and the stored encodings if they name a defined collection, and with
 * `isDefinitionDenied` if the user may not find out. It does not repeat a denied read, because each one goes to the
 * audit log. The name of the collection must be valid.
 * @throws (rejects) NokvError NOKV_INVALID for flags that contradict the definition, and during an adoption; as
 * `decodeDefinition`
 */
export async function withDefinition<F extends FormatFlags>(
  source: DefinitionSource,
  flags: F,
): Promise<F & Pick<ViewFlags, 'isDefined' | 'isDefinitionDenied' | 'rowVersion' | 'upgrading'>> {
  const { collection = [] } = flags;
  if (collection.length === 0 || flags.isDefinitionDenied === true) return flags;
  const bytes = await readDefinition(source, definitionKeyOf(prefixOfPath(collection)));
  if (bytes === 'denied') return { ...flags, isDefinitionDenied: true };
  if (bytes === undefined) return flags;
  const name = formatPath(collection);
  const definition = decodeDefinition(bytes, name);
  if (definition.isAdopting) throw unfinishedAdoption(name);
  checkFlags(name, flags, definition);
  const { keyEncoding, valueEncoding } = definition;
  return {
    ...flags,
    rowVersion: definition.version ?? 1,
    upgrading: definition.upgrading,
    'key-encoding': keyEncoding,
    'value-encoding': valueEncoding,
    isDefined: true,
    ...(definition.key !== undefined && { storedKey: definition.key }),
  };
}

/**
 * A role may have a grant of only the rows of a plain collection. It cannot read a definition, so its reads take every
 * collection for a plain one.
 */
export async function readDefinition(
  source: DefinitionSource,
  key: Uint8Array,
): Promise<Uint8Array | 'denied' | undefined> {
  try {
    return (await source.get(key))?.value;
  } catch (error) {
    if (hasCode(error, 'NOKV_DENIED')) return 'denied';
    throw error;
  }
}

/**
 * Returns the result of `readDefinition` if it has a version above 1. The commands that list or copy all collections
 * must not fail at a definition that they cannot read.
 */
export function versionedDefinitionOf(bytes: Uint8Array | 'denied' | undefined): Definition | undefined {
  try {
    const definition = typeof bytes === 'object' ? decodeDefinition(bytes, '') : undefined;
    return definition?.version === undefined ? undefined : definition;
  } catch (error) {
    if (error instanceof NokvError) return undefined;
    throw error;
  }
}

/**
 * Returns a check for the commands that write to a plain collection long after `withDefinition`. A program may have
 * defined the collection meanwhile, and a plain row would then make its next `define` fail. The check reads nothing
 * more after a denial, because each one goes to the audit log. `flags` come from `withDefinition`. The check rejects
 * with NokvError NOKV_CHANGED.
 */
export function plainCheckOf(source: DefinitionSource, flags: ViewFlags): () => Promise<void> {
  const { collection = [] } = flags;
  let isNeeded = collection.length > 0 && flags.isDefined !== true && flags.isDefinitionDenied !== true;
  return async () => {
    if (!isNeeded) return;
    const found = await readDefinition(source, definitionKeyOf(prefixOfPath(collection)));
    if (found === 'denied') isNeeded = false;
    else if (found !== undefined) throw definitionChanged(flags);
  };
}

/**
 * Refuses a write by a user who may not read the definition, unless that user has stated that the collection is plain.
 * In a defined collection, a plain delete would miss its row, and a plain row would make the next `define` fail. Rows
 * under the plain prefix prove nothing, because they may be such stray rows. `flags` come from `withDefinition`.
 * @throws NokvError NOKV_DENIED
 */
export function mustKnowIfDefined(flags: ViewFlags, verb: string): void {
  if (flags['assume-plain'] === true) return;
  const alternative =
    '. If no program opens the collection with define, give --assume-plain to put, del, import or shell';
  mustKnowDefinition(flags, verb, alternative);
}

/**
 * Call it before refusing `action` because the collection seems to be plain. `flags` come from `withDefinition`.
 * @throws NokvError NOKV_DENIED if the user may not read the definition, which is then the likely cause
 */
export function mustKnowDefinition(flags: ViewFlags, action: string, alternative = ''): void {
  if (flags.isDefinitionDenied !== true) return;
  const collection = formatPath(flags.collection ?? []);
  throw new NokvError(
    'NOKV_DENIED',
    `Cannot ${action}: access to the definition of the collection ${collection} is denied`,
    {
      hint: `Ask an administrator to run "nokv role grant --collection"${alternative}`,
      details: { collection },
    },
  );
}

/** Returns the writer that maintains the indexes, or undefined for plain rows. `flags` come from `withDefinition`. */
export async function definedWriterOf(store: RowStore, flags: ViewFlags): Promise<DefinedWriter | undefined> {
  if (flags.isDefined !== true) return undefined;
  const { DefinedWriter } = await import('./defined-writer.js');
  const writer = await DefinedWriter.open(store, flags);
  if (writer === undefined) throw definitionChanged(flags);
  return writer;
}

/**
 * Returns the error for a collection that a program has defined, or defined again, since the command has read its
 * flags.
 */
export function definitionChanged({ collection = [] }: ViewFlags): NokvError {
  const name = formatPath(collection);
  return new NokvError('NOKV_CHANGED', `Cannot write to the collection ${name}: its definition has just changed`, {
    hint: 'This write was not applied. Run the command again',
    details: { collection: name },
  });
}

function checkFlags(collection: string, flags: FormatFlags, stored: Encodings): void {
  const refuse = (flag: Exclude<keyof FormatFlags, 'record' | 'upgrading'>, reason: string): never => {
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot use --${flag} ${String(flags[flag])}: the collection ${collection} is defined${reason}`,
      {
        hint: `Omit --${flag}, and unset NOKV_${flag.toUpperCase().replace('-', '_')}`,
        details: {
          collection,
          key_encoding: stored.keyEncoding,
          value_encoding: stored.valueEncoding,
        },
      },
    );
  };
  if ((flags['column-family'] ?? 'default') !== 'default') {
    refuse('column-family', ', so all its rows are in the default family');
  }
  for (const part of ['key', 'value'] as const) {
    const encoding = stored[`${part}Encoding`];
    const reason = ` with ${encoding} ${part}s`;
    if ((flags[`${part}-encoding`] ?? encoding) !== encoding) refuse(`${part}-encoding`, reason);
    const isJson = encoding !== 'bytes' && encoding !== 'utf8';
    if (isJson && (flags[`${part}-format`] ?? 'auto') !== 'auto') {
      refuse(`${part}-format`, `${reason}, which are written as JSON`);
    }
  }
}
