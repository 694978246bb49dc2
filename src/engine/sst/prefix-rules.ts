/**
 * Prefix extractors for prefix Bloom filters. Besides each key, a table's filter holds a leading "part" of the key, so
 * that a scan within one part can skip the table. The part is a fixed number of user-key bytes, or everything up to the
 * first delimiter. Each rule applies to the keys with a given prefix. At most one rule matches a key, because no rule's
 * prefix begins with another's.
 *
 * All of this works on encoded keys (key.ts). The encoding preserves prefixes, so the keys that share a part are
 * exactly those that begin with its encoded bytes.
 */

import { CorruptionError } from '../../base/errors.js';
import { KEY_TERMINATOR } from '../key.js';

/** One rule as plain data: in job specs, and in the properties of tables. */
export interface PlainPrefixRule {
  /** Encoded prefix, the family byte first, hexadecimal. */
  readonly prefix: string;
  /** The length of the part in user-key bytes, at least that of the prefix. 0 means up to the delimiter. */
  readonly length: number;
  /** The code of a printable ASCII delimiter, which is searched for after the prefix. 0 means none. */
  readonly delimiter: number;
}

interface Rule {
  readonly prefix: Uint8Array;
  readonly length: number;
  readonly delimiter: number;
}

/** The lead byte of an escaped pair, as key.ts has it. */
const ESCAPE = 0x01;

export class PrefixRules {
  readonly plain: readonly PlainPrefixRule[];
  /** A canonical text form: equal rules have equal texts. */
  readonly text: string;
  readonly #rules: readonly Rule[];

  constructor(plain: readonly PlainPrefixRule[]) {
    this.plain = plain.map(({ prefix, length, delimiter }) => ({ prefix, length, delimiter }));
    this.text = JSON.stringify(this.plain);
    this.#rules = plain.map(({ prefix, length, delimiter }) => ({
      prefix: Uint8Array.from(Buffer.from(prefix, 'hex')),
      length,
      delimiter,
    }));
  }

  get isEmpty(): boolean {
    return this.#rules.length === 0;
  }

  /**
   * Returns the length in bytes of the part of an encoded key or key prefix. Returns 0 if no rule matches, the key is
   * too short, or it has no delimiter.
   */
  partLength(bytes: Uint8Array, start: number, length: number): number {
    for (const rule of this.#rules) {
      if (!beginsWith(bytes, start, length, rule.prefix)) continue;
      return rule.length > 0
        ? fixedLength(bytes, start, length, rule.length)
        : delimitedLength(bytes, start, length, rule);
    }
    return 0;
  }
}

/** The rules of a table whose filter holds only whole keys. */
export const NO_PREFIX_RULES = new PrefixRules([]);

/** Parses the rules stored in a table's properties. @throws CorruptionError if they are malformed */
export function prefixRulesOf(value: unknown, file: string, offset: number): PrefixRules {
  if (value === undefined) return NO_PREFIX_RULES;
  if (Array.isArray(value) && value.every(isPlainRule)) return new PrefixRules(value);
  throw new CorruptionError('table properties are malformed', { file, offset });
}

function isPlainRule(value: unknown): value is PlainPrefixRule {
  const rule = value as Partial<Record<keyof PlainPrefixRule, unknown>> | null;
  return (
    typeof rule === 'object' &&
    rule !== null &&
    typeof rule.prefix === 'string' &&
    /^([0-9a-f]{2})+$/.test(rule.prefix) &&
    Number.isSafeInteger(rule.length) &&
    Number.isSafeInteger(rule.delimiter) &&
    (rule.length as number) > 0 === (rule.delimiter === 0)
  );
}

function beginsWith(bytes: Uint8Array, start: number, length: number, prefix: Uint8Array): boolean {
  if (length < prefix.length) return false;
  for (let i = 0; i < prefix.length; i++) if (bytes[start + i] !== prefix[i]) return false;
  return true;
}

function fixedLength(bytes: Uint8Array, start: number, length: number, userBytes: number): number {
  const end = start + length;
  let at = start + 1;
  for (let left = userBytes; left > 0; left--) {
    if (at >= end || bytes[at] === KEY_TERMINATOR) return 0;
    at += bytes[at] === ESCAPE ? 2 : 1;
  }
  return at <= end ? at - start : 0;
}

function delimitedLength(bytes: Uint8Array, start: number, length: number, rule: Rule): number {
  const end = start + length;
  for (let at = start + rule.prefix.length; at < end; at++) {
    const byte = bytes[at] as number;
    if (byte === rule.delimiter) return at + 1 - start;
    if (byte === KEY_TERMINATOR) return 0;
    if (byte === ESCAPE) at++;
  }
  return 0;
}
