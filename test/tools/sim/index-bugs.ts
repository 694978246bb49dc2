/** The rules of defined collections (docs/internals/indexes.md), each as the edit that removes it. */

import type { KnownBug } from './known-bugs.js';

function bug(name: string, file: string, search: string, replace: string): KnownBug {
  const edits = [{ file: `src/library/indexes/${file}`, search, replace }];
  return { name: `indexes: ${name}`, scenario: 'indexes', breaks: ['indexes'], edits };
}

const upgradeBug = (...edit: Parameters<typeof bug>): KnownBug => ({ ...bug(...edit), scenario: 'upgrades' });

export const INDEX_BUGS: readonly KnownBug[] = [
  bug(
    'transactions have snapshot isolation',
    'collection-keys.ts',
    "isolation: 'serializable'",
    "isolation: 'snapshot'",
  ),
  bug(
    'a backfill skips its second step',
    'maintenance/backfill.ts',
    'await putEntries(keys, index, step.rows, transaction);',
    'if (position?.rows !== limit) await putEntries(keys, index, step.rows, transaction);',
  ),
  bug('the entries of a backfill never expire', 'maintenance/backfill.ts', 'fixedExpiry(row.expiresAt)', 'undefined'),
  bug(
    'writers do not maintain the previous entries of a rebuild',
    'write/row-writer.ts',
    'this.#put(entry.key, own, expiry);',
    'if (entry.index.id !== entry.index.previousId) this.#put(entry.key, own, expiry);',
  ),
  bug(
    'a backfill indexes only one element of an array',
    'maintenance/backfill.ts',
    'for (const entry of entries) planned',
    'for (const entry of entries.slice(0, 1)) planned',
  ),
  bug(
    'an element of an array keeps its case',
    'format/entries.ts',
    '(foldedBits & (1 << at)) === 0',
    'at === eachAt || (foldedBits & (1 << at)) === 0',
  ),
  bug(
    'a stale unique index ignores the rows',
    'write/row-claims.ts',
    'if (taken.size === 0) return undefined;',
    'if (taken.size >= 0) return undefined;',
  ),
  upgradeBug(
    'an upgrade that continues skips a row',
    'upgrade/upgrade.ts',
    'for (const row of read.rows) {',
    'for (const row of read.rows.slice(position.rows === 0 ? 0 : 1)) {',
  ),
  upgradeBug(
    'a get checks the version beside its read',
    'read/definition-check.ts',
    'const values = await host.store.getMany(stored);\n    return { values, definition: await this.read() };',
    'const definition = this.read();\n    const values = await host.store.getMany(stored).finally(() => definition);\n    return { values, definition: await definition };',
  ),
];
