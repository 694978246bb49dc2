/**
 * A program of the scenario `upgrades`. Each row records its own history, so a program can tell whether a row has its
 * version, and whether each upgrade has changed that row exactly once.
 */

import type { Env } from '../../../../base/env.js';
import type { Prng } from '../../../../base/prng.js';
import type { ClusterClient } from '../../../../library/client/index.js';
import type { DefinedCollection } from '../../../../library/types/database.js';
import type { Index } from '../../../../library/types/defined.js';
import { pick } from '../../pick.js';
import { isNokvError } from '../../retry.js';
import { Violation } from '../../violation.js';

export interface Account {
  /** Equals the key. */
  readonly id: string;
  /** The version of the program that has created the row, and then that of each upgrade that has changed it. */
  readonly versions: readonly number[];
}
type Accounts = DefinedCollection<string, Account, 'async'>;

export const NAME = 'accounts';
/** Programs write only the keys with even numbers, so the others go through every upgrade. */
export const KEYS = Array.from({ length: 24 }, (_, i) => `a${String(i).padStart(2, '0')}`);
export const KEPT_KEYS = KEYS.filter((_, i) => i % 2 === 1);
const WRITTEN_KEYS = KEYS.filter((_, i) => i % 2 === 0);

/** @throws Violation unless the row has this version, and has passed each version since its creation once */
export function mustHaveVersion(version: number, row: Account | undefined, reader: string): void {
  if (row === undefined) return;
  const { versions } = row;
  if (versions.every((one, i) => one === version - versions.length + 1 + i)) return;
  throw new Violation('indexes', `${reader} of version ${version} has received ${JSON.stringify(row)}`);
}

export class VersionedProgram {
  readonly version: number;
  readonly accounts: Accounts;
  readonly byId: Index<string, Account, [string], 'async'>;

  private constructor(version: number, accounts: Accounts, byId: VersionedProgram['byId']) {
    this.version = version;
    this.accounts = accounts;
    this.byId = byId;
  }

  /** Defines the collection, which upgrades it if necessary. @throws (rejects) Violation; the errors of `define` */
  static async start(client: ClusterClient, version: number, onStep?: () => void): Promise<VersionedProgram> {
    const upgrade: Record<number, (row: Account) => Account> = {};
    for (let next = 2; next <= version; next++) {
      upgrade[next] = (row) => {
        mustHaveVersion(next - 1, row, 'the upgrade function');
        return { ...row, versions: [...row.versions, next] };
      };
    }
    const accounts = await client
      .define<string, Account>(NAME, {
        keyEncoding: 'utf8',
        valueEncoding: 'json',
        version,
        upgrade,
        onProgress: ({ isTrial }) => isTrial === true || onStep?.(),
      })
      .catch((error: unknown) => {
        throw isNokvError(error) && error.cause instanceof Violation ? error.cause : error;
      });
    const byId = await accounts.index('id', { fields: ['id'], unique: true });
    return new VersionedProgram(version, accounts, byId);
  }

  /** Returns true, so that it can serve as a filter. @throws Violation */
  see(row: Account | undefined, call: string): true {
    mustHaveVersion(this.version, row, call);
    return true;
  }

  newRow(id: string): Account {
    return { id, versions: [this.version] };
  }

  write(random: Prng): Promise<unknown> {
    const { accounts } = this;
    const [a, b] = [pick(random, ...WRITTEN_KEYS), pick(random, ...WRITTEN_KEYS)];
    return pick<() => Promise<unknown>>(
      random,
      () => accounts.put(a, this.newRow(a)),
      () =>
        accounts.batch([
          { type: 'del', key: a },
          { type: 'put', key: b, value: this.newRow(b) },
        ]),
      () => accounts.modify(a, (row) => this.see(row, 'modify') && (row ?? this.newRow(a))),
      () =>
        accounts.transaction(async (txn) => {
          this.see(await txn.get(a), 'a transaction');
          txn.put(b, this.newRow(b));
        }),
    )();
  }

  async read(random: Prng): Promise<void> {
    const { accounts, byId } = this;
    const [a, b] = [pick(random, ...KEYS), pick(random, ...KEYS)];
    const values = (rows: readonly { readonly value: Account }[]): Account[] => rows.map(({ value }) => value);
    const filter = (row: Account): boolean => this.see(row, 'a filter');
    const reads: Record<string, () => Promise<(Account | undefined)[]>> = {
      get: async () => [await accounts.get(a)],
      getMany: () => accounts.getMany([a, b]),
      getEntry: async () => [(await accounts.getEntry(a))?.value],
      scan: async () => values(await accounts.scan({ gte: a }).take(KEYS.length)),
      find: async () => values((await accounts.find({ filter, limit: 5 })).rows),
      'a stale read': async () => values((await accounts.page({ gte: a, staleMs: 500 } as object)).rows),
      'a lookup': async () => [(await byId.get([a]))?.value],
      'a page of an index': async () => values((await byId.page({ gte: [a] })).rows),
      'a view': () => accounts.view(async (view) => values((await view.find({ filter })).rows)),
    };
    const call = pick(random, 'get', 'get', 'getMany', ...Object.keys(reads));
    for (const row of (await reads[call]?.()) ?? []) this.see(row, call);
  }

  /** Follows the changes for a while. Resolves to the token from which the next watch may try to continue. */
  async watch(env: Env, after: string | undefined, durationMs: number): Promise<string | undefined> {
    const watch = this.accounts.watch(after === undefined ? {} : { after });
    const timer = env.clock.setTimer(durationMs, () => void watch.return());
    try {
      for await (const change of watch) if (change.type === 'put') this.see(change.value, 'a watch');
      return watch.token;
    } finally {
      timer.cancel();
    }
  }
}
