/**
 * Finds the files of an append-only file (AOF). Since Redis 7 it is a directory, whose manifest has one line for each
 * file:
 *
 *   file appendonly.aof.2.base.rdb seq 2 type b       the base: a snapshot, or commands
 *   file appendonly.aof.2.incr.aof seq 2 type i       the commands after it, in one or more files
 *
 * Type `h` marks a file that a rewrite has replaced. Older servers write a single file.
 */

import type { Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { readInputFile } from '../../env/input-file.js';
import { splitInline } from '../../redis/protocol/inline-split.js';

export interface AofFiles {
  /** In the order in which they were written. */
  readonly paths: readonly string[];
  /** True if a manifest has listed them, so that none is missing. */
  readonly hasManifest: boolean;
}

/** The name of a file with the commands after the base, with its stem and its sequence number. */
const INCREMENT = /^(.*)\.(\d+)\.incr\.aof$/;

/**
 * True if the name or the place of a file shows that it is the base of a directory. When Redis 7 converts the single
 * file of an older server, the file keeps its name, and its manifest is named after it.
 */
export function isBaseFile(fs: Fs, path: string): boolean {
  return /\.\d+\.base\.(rdb|aof)$/.test(path) || (path.endsWith('.aof') && fs.stat(`${path}.manifest`) !== undefined);
}

/** Returns undefined if `path` is not a directory, a manifest or a `.aof` file. @throws NokvError; IoError */
export function findAofFiles(fs: Fs, path: string): AofFiles | undefined {
  const found = fs.stat(path);
  if (found?.isDirectory === true) return readManifest(fs, manifestIn(fs, path));
  if (found?.isFile !== true) return undefined;
  if (path.endsWith('.manifest')) return readManifest(fs, path);
  if (INCREMENT.test(path)) {
    throw new NokvError('NOKV_INVALID', `Cannot import ${path}: it has only the latest writes`, {
      hint: 'Give the directory that holds this file',
    });
  }
  return path.endsWith('.aof') ? { paths: [path], hasManifest: false } : undefined;
}

function manifestIn(fs: Fs, directory: string): string {
  const names = fs.list(directory).filter((name) => /^(?!temp-).*\.manifest$/.test(name) && !isStrayName(name));
  if (names.length === 1) return fs.join(directory, names[0] as string);
  const isEmpty = names.length === 0;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot import ${directory}: it is a directory with ${isEmpty ? 'no AOF manifest' : 'several AOF manifests'}`,
    {
      hint: isEmpty
        ? 'Give an RDB file, or the directory that the Redis setting appenddirname names (appendonlydir by default)'
        : 'Give the path of one .manifest file',
    },
  );
}

function readManifest(fs: Fs, path: string): AofFiles {
  const names: Record<string, string[]> = { b: [], i: [], h: [] };
  for (const line of Buffer.from(readInputFile(fs, path)).toString().split('\n')) {
    if (line.trim() === '' || line.startsWith('#')) continue;
    const words = splitInline(Buffer.from(line))?.map(String) ?? [];
    const field = (name: string): string => words.find((_, i) => i % 2 === 1 && words[i - 1] === name) ?? '';
    const [name, type] = [field('file'), field('type')];
    if (!/^[^/\\]+$/.test(name) || !/^[bih]$/.test(type)) throw badManifest(path, 'a line is invalid');
    names[type]?.push(name);
  }
  const { b: bases = [], i: increments = [] } = names;
  if (bases.length > 1) throw badManifest(path, 'it names several base files');
  if (bases.length + increments.length === 0) throw badManifest(path, 'it names no file');
  const paths = [...bases, ...increments].map((name) => fs.join(path, '..', name));
  const missing = paths.find((one) => fs.stat(one)?.isFile !== true);
  if (missing !== undefined) throw badManifest(path, `the file ${missing} is missing`);
  const later = laterIncrement(fs, path, increments.at(-1));
  if (later !== undefined) throw badManifest(path, `it lacks the later file ${later}`);
  return { paths, hasManifest: true };
}

/**
 * Returns the name of a file beside the manifest that has commands after those of `last`, the last file that it lists.
 * A copy has such a file if a rewrite began after the manifest was copied.
 */
function laterIncrement(fs: Fs, manifest: string, last = ''): string | undefined {
  const directory = fs.join(manifest, '..');
  const [, stem, sequence] = INCREMENT.exec(last) ?? [];
  return fs.list(directory).find((name) => {
    const [, itsStem, itsSequence] = INCREMENT.exec(name) ?? [];
    const isLater = itsStem === stem && Number(itsSequence) > Number(sequence);
    return isLater && (fs.stat(fs.join(directory, name))?.bytes ?? 0) > 0;
  });
}

function badManifest(path: string, problem: string): NokvError {
  return new NokvError('NOKV_CORRUPTION', `Cannot import ${path}: ${problem}`, {
    hint: 'Copy the whole directory again, while Redis is not rewriting it',
  });
}
