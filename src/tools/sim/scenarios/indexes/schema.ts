/**
 * The defined collection of the scenario `indexes`: its rows, its indexes, and the keys at which its regions are split.
 */

import type { Env } from '../../../../base/env.js';
import { hasCode, type NokvError } from '../../../../base/errors.js';
import { type ClusterClient, connectWithEnv } from '../../../../library/client/index.js';
import { collectionPrefix } from '../../../../library/encoding/collection-prefix.js';
import type { DefinedRows } from '../../../../library/indexes/defined-rows.js';
import {
  encodeDefinition,
  idsOf,
  type StoredIndex,
  withStaleIndexes,
} from '../../../../library/indexes/format/definition.js';
import { ENTRIES_NAME, internalPrefixOf, META_NAME, ROWS_NAME } from '../../../../library/indexes/format/layout.js';
import type { DefinedCollection } from '../../../../library/types/database.js';
import { isExpected, retryOn } from '../../retry.js';
import type { SimRun } from '../../run.js';

export interface User {
  /** Identifies the call that has written the row. */
  readonly call: number;
  readonly email?: string;
  readonly handle?: string;
  readonly city?: string;
  readonly age?: string;
  readonly tags?: readonly string[];
  readonly aliases?: readonly string[];
}
export type Users = DefinedCollection<string, User, 'async'>;

export interface IndexPlan {
  readonly name: string;
  readonly fields: readonly [Field, ...Field[]];
  readonly unique: boolean;
  readonly ignoreCase?: readonly Field[];
  readonly each?: Field;
  readonly sparse?: boolean;
}
type Field = Exclude<keyof User, 'call'>;

/** This index exists before the first write and is never dropped, so no snapshot may have two rows with one address. */
export const EMAIL: IndexPlan = { name: 'email', fields: ['email'], unique: true };
/** These indexes are created and dropped during the faults. */
export const OPTIONAL_INDEXES: readonly IndexPlan[] = [
  { name: 'handle', fields: ['handle'], unique: true },
  { name: 'city', fields: ['city', 'age'], unique: false },
  {
    name: 'tags',
    fields: ['tags', 'city'],
    unique: false,
    each: 'tags',
    ignoreCase: ['tags'],
    sparse: true,
  },
  { name: 'aliases', fields: ['aliases'], unique: true, each: 'aliases', ignoreCase: ['aliases'] },
];
export const INDEXES = [EMAIL, ...OPTIONAL_INDEXES];

export const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
/** All writers compete for these rows. */
export const SHARED_KEYS = Array.from({ length: 24 }, (_, i) => `u${String(i).padStart(2, '0')}`);

const partOf = (name: string): Uint8Array => ['users', name].reduce(collectionPrefix, new Uint8Array(0));

/** The common prefix of the entries, the rows and the definition. */
export const ALL_PARTS = internalPrefixOf(collectionPrefix(new Uint8Array(0), 'users'));
/** These keys separate the entries, the rows and the definition. */
export const FIRST_CUTS = [ROWS_NAME, META_NAME].map(partOf);
export const CUTS = [
  ...FIRST_CUTS,
  ...[2, 3, 4, 5, 6, 8].map((id) => partOf(`${ENTRIES_NAME}${id}`)),
  ...['u06', 'u12', 'u18'].map((key) => Buffer.concat([partOf(ROWS_NAME), Buffer.from(key)])),
];

export interface Program {
  readonly client: ClusterClient;
  readonly users: Users;
}

const { insist } = retryOn(isExpected, 50);

/** Connects and defines the collection, but declares no index. */
export async function openProgram({ cluster, plan }: SimRun, env: Env): Promise<Program> {
  const { timeoutMs } = plan;
  const client = await insist(env, () => connectWithEnv(env, cluster.addresses, { timeoutMs }));
  const users = await insist(env, () => client.define<string, User>('users', ENCODINGS));
  return { client, users };
}

/** Deletes the first entries of `EMAIL` and marks that index, as a repair would. */
export function loseEmailEntries(users: Users): Promise<void> {
  const { keys } = users as unknown as DefinedRows;
  const isEmail = ({ name }: StoredIndex): boolean => name === EMAIL.name;
  return keys.transaction(async (transaction) => {
    const definition = keys.definitionOf(await transaction.get(keys.definitionKey));
    for (const id of definition.indexes.filter(isEmail).flatMap(idsOf)) {
      for await (const { key } of transaction.scan({ prefix: keys.entriesPrefix(id), limit: 20 })) transaction.del(key);
    }
    transaction.put(keys.definitionKey, encodeDefinition(withStaleIndexes(definition, isEmail)));
  });
}

/** True for the error that follows `loseEmailEntries`. */
export const isStale = (error: unknown): boolean =>
  hasCode(error, 'NOKV_UNHEALTHY') && (error as NokvError).details.index === EMAIL.name;

export const declareIndex = (users: Users, { name, ...options }: IndexPlan): Promise<unknown> =>
  (users as unknown as DefinedRows).index(name, options);
