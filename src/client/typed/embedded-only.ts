/**
 * The methods of the embedded database that a cluster cannot offer. A JavaScript program that calls one after a migration gets an error
 * that names the replacement, instead of "is not a function". They are in no public type, so TypeScript refuses them at compile time.
 */
import { typeError } from '../../base/errors.js';

type Replacements = Readonly<Record<string, string>>;

const OF_TRANSACTION: Replacements = { iterator: 'use scan with seek' };
const OF_COLLECTION: Replacements = {
  ...OF_TRANSACTION,
  versions: 'read with asOf, or use watch',
};
const AUTOMATIC = 'the stores do this by themselves';
const OF_CLIENT: Replacements = {
  ...OF_COLLECTION,
  backup: 'run nokv backup create --cluster',
  followBackup: 'run nokv backup follow --cluster',
  ingest: 'run nokv sst ingest --cluster',
  exportTables: 'run nokv export --cluster',
  stats: 'use status, or the metrics of the nodes',
  flush: AUTOMATIC,
  compact: AUTOMATIC,
  collectValueLog: AUTOMATIC,
};

const REPLACEMENTS = { transaction: OF_TRANSACTION, collection: OF_COLLECTION, client: OF_CLIENT };

/** Adds the refusing methods to the prototype of a class. Each throws a TypeError. */
export function refuseEmbeddedCalls(prototype: object, kind: keyof typeof REPLACEMENTS): void {
  for (const [name, replacement] of Object.entries(REPLACEMENTS[kind])) {
    const value = (): never => {
      throw typeError(`Cannot use ${name} on a cluster: ${replacement}`);
    };
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }
}
