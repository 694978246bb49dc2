/**
 * A function library: its code, the first line that names it (`#!lua name=jobs`), and the functions that it registers.
 */

import { MIB } from '../../../base/limits.js';
import { shown } from '../../protocol/error-text.js';
import { splitInline } from '../../protocol/inline-split.js';
import { RedisError } from '../../protocol/reply.js';

const CODE_BYTES_MAX = 16 * MIB;
const HEADER_BYTES_MAX = 4096;
/** Names are part of row keys. */
const NAME_BYTES_MAX = 1024;

export interface LibraryCode {
  readonly name: string;
  /** The SHA-1 of `text`. */
  readonly sha: string;
  /** The whole code, including its first line. */
  readonly text: Uint8Array;
}

export interface FunctionInfo {
  readonly name: string;
  /** One character per byte. */
  readonly description: string | undefined;
  readonly flags: readonly string[];
}

/** A library whose code has run and has registered these functions. */
export interface LoadedLibrary extends LibraryCode {
  readonly functions: readonly FunctionInfo[];
}

export interface LibraryCounts {
  readonly libraries: number;
  readonly functions: number;
}

/** What FCALL runs. */
export interface FunctionCall {
  readonly name: string;
  readonly flags: readonly string[];
  /** The name and the SHA-1 of the function's library. */
  readonly library: string;
  readonly sha: string;
  /** The whole command, for FUNCTION STATS. */
  readonly args: readonly Buffer[];
  /** Reads the library from the store. @throws what a view throws */
  readCode(): LibraryCode;
  /** Counts all libraries, for FUNCTION STATS during a pause. @throws what a view throws */
  readCounts(): LibraryCounts;
}

/** Parses the first line. The text is not copied. @throws RedisError */
export function parseLibrary(text: Buffer, sha1: (bytes: Uint8Array) => string): LibraryCode {
  if (text.length > CODE_BYTES_MAX) {
    throw new RedisError(`ERR Library is longer than ${CODE_BYTES_MAX / MIB} MiB`);
  }
  if (text.toString('latin1', 0, 2) !== '#!') throw new RedisError('ERR Missing library metadata');
  const end = text.subarray(0, HEADER_BYTES_MAX).indexOf('\n');
  const words = end < 0 ? undefined : splitInline(text.subarray(0, end));
  const [shebang, ...options] = words?.map((word) => shown(word, end)) ?? [];
  if (shebang === undefined) throw new RedisError('ERR Invalid library metadata');
  const name = nameIn(options);
  const problem = nameProblem(name);
  if (problem !== undefined) throw new RedisError(problem);
  const engine = shebang.slice('#!'.length);
  if (engine.toLowerCase() !== 'lua') throw new RedisError(`ERR Engine '${engine}' not found`);
  return { name, sha: sha1(text), text };
}

function nameIn(options: readonly string[]): string {
  let name: string | undefined;
  for (const option of options) {
    if (!/^name=/i.test(option)) throw new RedisError(`ERR Invalid metadata value given: ${option}`);
    if (name !== undefined) {
      throw new RedisError('ERR Invalid metadata value, name argument was given multiple times');
    }
    name = option.slice('name='.length);
  }
  if (name === undefined) throw new RedisError('ERR Library name was not given');
  return name;
}

/** Returns the error text for an invalid name of a library or a function. Redis uses the same text for both. */
export function nameProblem(name: string): string | undefined {
  if (name.length > NAME_BYTES_MAX) {
    return `ERR Names of libraries and functions can have at most ${NAME_BYTES_MAX} characters`;
  }
  if (/^\w+$/.test(name)) return undefined;
  return 'ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long';
}

/** Converts an argument to the name that it looks up. A longer argument is cut to a length that no name has. */
export function nameOf(argument: Buffer): string {
  return argument.toString('latin1', 0, NAME_BYTES_MAX + 1);
}
