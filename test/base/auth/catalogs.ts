/** Builds catalogs for tests, with the cheapest password hash that is allowed. */

import { addRole, addUser, grantPrefix } from '../../../src/base/auth/catalog-edits.js';
import type { Catalog } from '../../../src/base/auth/catalog.js';
import { ITERATIONS_MIN } from '../../../src/base/auth/scram.js';
import type { Env, Log, LogFields } from '../../../src/base/env.js';

export interface Access {
  readonly read?: readonly string[];
  readonly write?: readonly string[];
  readonly roles?: readonly string[];
}

export const passwordOf = (user: string): string => `the password of ${user}`;

/** Adds a user, and a role of the same name that has the prefixes. */
export function withAccount(
  env: Pick<Env, 'random' | 'hashes'>,
  catalog: Catalog,
  name: string,
  { read = [], write = [], roles = [] }: Access,
): Promise<Catalog> {
  let next = addRole(catalog, name);
  for (const prefix of [...read, ...write]) {
    const grant = { prefix: Buffer.from(prefix), isWritable: write.includes(prefix) };
    next = grantPrefix(next, name, grant);
  }
  const password = passwordOf(name);
  return addUser(env, next, {
    name,
    roles: [name, ...roles],
    password,
    iterations: ITERATIONS_MIN,
  });
}

export class KeptLog implements Log {
  readonly lines: (LogFields & { readonly event: string })[] = [];

  write(...[, event, fields]: Parameters<Log['write']>): void {
    this.lines.push({ ...fields, event });
  }

  of(event: string): LogFields[] {
    return this.lines.filter((line) => line.event === event);
  }
}
