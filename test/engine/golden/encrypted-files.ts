/**
 * Describes encrypted-1.json, which release 0.9.0 has written. Never write it again to make a test pass, because users
 * have such bytes.
 *
 * `/db` is a workdir that was not closed, with a table, a value log, and a WAL that ends with a sync trailer.
 * `/backups` has its full backup and its change log, in which one object has two pieces.
 */

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Files } from './decrypt.js';

export const GOLDEN_KEYS = { encryptionKey: 'a1'.repeat(32), backupKey: 'b2'.repeat(32) };

export const FULL_BACKUP_ROWS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(Array.from({ length: 10 }, (_, i) => [`key-${i}`, `flushed ${i}`])),
  large: 'L'.repeat(5000),
};

export const LOGGED_ROWS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(Object.entries(FULL_BACKUP_ROWS).filter(([key]) => key !== 'key-1')),
  'key-0': 'logged',
  pieces: createHash('shake128', { outputLength: 49_500 }).update('pieces').digest('base64'),
};

export const WORKDIR_ROWS = { ...LOGGED_ROWS, unlogged: 'only in the WAL' };

export function goldenFilesOf(place: 'db' | 'backups'): Files {
  const json = readFileSync(new URL('encrypted-1.json', import.meta.url), 'utf8');
  const all = Object.entries(JSON.parse(json) as Record<string, string>);
  const own = all.filter(([path]) => path.startsWith(`/${place}/`));
  return new Map(own.map(([path, text]) => [path.slice(place.length + 2), Buffer.from(text, 'base64')]));
}
