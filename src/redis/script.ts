/** A script, and the first line that it may have: `#!lua flags=no-writes`. */

import { MIB } from '../base/limits.js';
import { shown } from './protocol/error-text.js';
import { splitInline } from './protocol/inline-split.js';
import { RedisError } from './protocol/reply.js';

const SCRIPT_BYTES_MAX = 16 * MIB;
const SHEBANG_BYTES_MAX = 4096;
/** Only `no-writes` and `allow-oom` have an effect: there is no replica and no slot. */
export const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];

export interface Script {
  /** The SHA-1 of the whole text, in lower case. */
  readonly sha: string;
  /** Without the shebang, but with its line end. */
  readonly source: Uint8Array;
  /** The flags of the shebang, or undefined if there is no shebang. */
  readonly flags: readonly string[] | undefined;
}

/** Copies the text. @throws RedisError for a bad shebang, or a text that is too long */
export function parseScript(sha: string, text: Buffer): Script {
  if (text.length > SCRIPT_BYTES_MAX) {
    throw new RedisError(`ERR Script is longer than ${SCRIPT_BYTES_MAX / MIB} MiB`);
  }
  if (text.toString('latin1', 0, 2) !== '#!') return { sha, source: new Uint8Array(text), flags: undefined };
  const end = text.indexOf('\n');
  if (end < 0 || end > SHEBANG_BYTES_MAX) throw new RedisError('ERR Invalid script shebang');
  const [engine, ...options] = splitInline(text.subarray(0, end))?.map((word) => shown(word, end)) ?? [];
  if (engine === undefined) throw new RedisError('ERR Invalid engine in script shebang');
  if (engine !== '#!lua') throw new RedisError(`ERR Unexpected engine in script shebang: ${engine}`);
  return { sha, source: new Uint8Array(text.subarray(end)), flags: options.flatMap(flagsOf) };
}

function flagsOf(option: string): string[] {
  if (!option.startsWith('flags=')) throw new RedisError(`ERR Unknown lua shebang option: ${option}`);
  const flags = option === 'flags=' ? [] : option.slice('flags='.length).split(',');
  const unknown = flags.find((flag) => !FLAGS.includes(flag));
  if (unknown !== undefined) throw new RedisError(`ERR Unexpected flag in script shebang: ${unknown}`);
  return flags;
}
