/**
 * Converts any error into what a command reports: code, message, hint, details and exit status, the same for text and
 * JSON. A NokvError keeps its fields, a usage error becomes NOKV_INVALID (status 2), a system error is mapped by its
 * errno, and anything else is a bug (NOKV_INTERNAL).
 */

import { stripVTControlCharacters } from 'node:util';
import { NokvError, hasCode, hasDefaultHint, type Details, type NokvErrorCode } from '../../base/errors.js';
import { closestName } from '../../base/text/closest-name.js';
import { oneStatement } from '../../base/text/one-statement.js';
import { workdirRefusal } from '../flags/target.js';
import { strayArgumentHint } from '../help/suggestion.js';
import { EXIT_CORRUPTION, EXIT_FAILED, EXIT_SIGINT, exitStatusOf } from './exit-status.js';
import { redactDetails, redactText } from './redaction.js';

/** No NokvError has the codes NOKV_INTERNAL and NOKV_INTERRUPTED; docs/reference/errors.md describes them. */
export type FailureCode = NokvErrorCode | 'NOKV_INTERNAL' | 'NOKV_INTERRUPTED';

export interface Failure {
  readonly code: FailureCode;
  readonly message: string;
  readonly hint: string;
  readonly details: Details;
  readonly exit: number;
  /** True if the error is a bug in NoKV, so its stack is worth printing. */
  readonly isBug: boolean;
}

/** The abort reason after SIGINT or SIGTERM. `exit` is 128 plus the signal number. */
export class Interrupted extends Error {
  override readonly name = 'Interrupted';
  readonly exit: number;

  constructor(exit = EXIT_SIGINT) {
    super('Interrupted');
    this.exit = exit;
  }
}

/** The message, hint and details of the result contain no secret from the arguments or variables of this process. */
export function failureOf(error: unknown): Failure {
  const failure = classify(error);
  const [message, hint] = [redactText(failure.message), redactText(failure.hint)];
  return { ...failure, message, hint, details: redactDetails(failure.details) };
}

function classify(error: unknown): Failure {
  const known = nokvErrorOf(error);
  if (known !== undefined) return failureOfNokvError(known, error);
  if (error instanceof Interrupted) {
    return plainFailure('NOKV_INTERRUPTED', 'Interrupted', 'Run the command again', error.exit);
  }
  if (error instanceof Error) {
    return commandFailure(error) ?? systemFailure(error) ?? defect(error.message);
  }
  return defect(String(error));
}

/**
 * Converts an error of oclif's parser into a NokvError. `flags` lists the command's flag names, for spelling
 * suggestions. `workdirAlternative` is that of `TargetRules`.
 */
export function usageErrorOf(error: unknown, flags: readonly string[], workdirAlternative?: string): unknown {
  if (!(error instanceof Error) || !('oclif' in error)) return error;
  const unknown = 'flags' in error && Array.isArray(error.flags) ? error.flags.map(String) : [];
  // The flag may be a misspelling of one that takes a secret, so its value is never shown.
  const names = unknown.map((flag) => flag.replace(/=.*/s, ''));
  if (workdirAlternative !== undefined && names.some((flag) => /^(--workdir$|-w)/.test(flag))) {
    return workdirRefusal(workdirAlternative);
  }
  const first = names[0];
  const name = first === undefined ? undefined : closestName(first.replace(/^-+/, ''), flags);
  const message =
    first !== undefined && error.message.startsWith('Nonexistent flag')
      ? `Nonexistent flag${names.length === 1 ? '' : 's'}: ${names.join(', ')}`
      : usageMessage(error);
  // The parser of a time, a size or a duration has a hint that shows the accepted forms.
  const hint = error instanceof NokvError && !hasDefaultHint(error) ? error.hint : usageHint(error, flags);
  return new NokvError('NOKV_INVALID', message, {
    hint: name === undefined ? hint : `Did you mean --${name}? See --help`,
    cause: error,
  });
}

function usageHint(error: Error, flags: readonly string[]): string {
  const [stray] = 'args' in error && Array.isArray(error.args) ? (error.args as unknown[]) : [];
  return typeof stray === 'string' ? strayArgumentHint(stray, flags) : 'See --help';
}

/**
 * Reduces the parser's multi-line, colored message to one plain line, without the closing "See more help" that the hint
 * repeats.
 */
function usageMessage(error: Error): string {
  if ('args' in error && Array.isArray(error.args) && error.name !== 'UnexpectedArgsError') {
    const names = error.args.map((arg: { name?: string }) => (arg.name ?? '').toUpperCase());
    if (/^Missing \d+ required arg/.test(error.message)) {
      return `Missing argument${names.length === 1 ? '' : 's'} ${names.join(', ')}`;
    }
  }
  return redactText(stripVTControlCharacters(error.message))
    .replace(/\nSee more help with --help$/, '')
    .replace(/^The following errors? occurred:\s*/, '')
    .replace(/^Parsing (--\S+)\s+/, '$1: ')
    .trim()
    .replace(/\s*\n\s*/g, '; ')
    .replace(/\s+/g, ' ');
}

/** Returns the outermost NokvError in the chain of causes. */
function nokvErrorOf(error: unknown): NokvError | undefined {
  let current: unknown = error;
  for (let depth = 0; depth < 8 && current instanceof Error; depth++) {
    if (current instanceof NokvError) return current;
    current = current.cause;
  }
  return undefined;
}

/**
 * The library's general hints address a program that keeps running. These replace them for a command, which has ended.
 */
const COMMAND_HINTS: Readonly<Partial<Record<NokvErrorCode, string>>> = {
  NOKV_NO_SPACE:
    'Free space on the file system, and run the command again. For a database, "nokv space" names the command that would free most',
  NOKV_IO: 'Check the disk and the permissions of the named path, and run the command again',
  NOKV_BUSY: 'Wait a moment, and run the command again',
  NOKV_CLOSED: 'Run the command again',
  NOKV_EPOCH: 'The regions have changed meanwhile; run the command again',
  NOKV_KEY_LOCKED: 'A transaction holds the key; run the command again',
  NOKV_NOT_LEADER: 'Run the command again; if there is still no leader, run "nokv doctor"',
};

function failureOfNokvError(error: NokvError, outermost: unknown): Failure {
  // Corruption anywhere in the chain determines the status, so that a script never mistakes it for a transient failure.
  const isCorruption = hasCode(outermost, 'NOKV_CORRUPTION');
  const { code, details } = error;
  const message = oneStatement(error.message);
  const exit = isCorruption ? EXIT_CORRUPTION : exitStatusOf(code);
  return { code, message, hint: commandHint(error), details, exit, isBug: false };
}

/** A command that can join the members of a database never meets their lock. */
const SHARED_HINT =
  'Several processes share this database, and this command needs it alone. Stop all of them, and run the command again';

const REBUILD_HINT = 'Run "nokv index rebuild" with the --collection of the index';
/** The hints for an error that names an index. Those of the library name its calls. */
const INDEX_HINTS: Partial<Record<NokvError['code'], string>> = {
  NOKV_NOT_FOUND: '"nokv index list" lists the indexes',
  NOKV_UNHEALTHY: REBUILD_HINT,
  NOKV_CORRUPTION: `A write has bypassed the index. ${REBUILD_HINT}`,
  NOKV_CHANGED: '"nokv index list" shows the progress of the backfill. If it has stopped, run "nokv index rebuild"',
};

function commandHint(error: NokvError): string {
  const ofIndex = 'collection' in error.details && 'index' in error.details;
  if (ofIndex && error.code in INDEX_HINTS) return INDEX_HINTS[error.code] as string;
  if (error.code === 'NOKV_LOCKED' && error.details['multiProcess'] === true) return SHARED_HINT;
  const hint = hasDefaultHint(error) ? COMMAND_HINTS[error.code] : undefined;
  if (hint === undefined) return error.hint;
  return error.outcome === 'unknown' ? `The write may have been applied, so check that first. ${hint}` : hint;
}

/** Handles the error that oclif's `this.error()` throws, which carries its own exit status. */
function commandFailure(error: Error): Failure | undefined {
  if (!('oclif' in error)) return undefined;
  const { exit } = error.oclif as { exit?: number };
  return plainFailure('NOKV_INVALID', error.message, 'See --help', exit ?? EXIT_FAILED);
}

function systemFailure(error: Error): Failure | undefined {
  const { code: errno, path, syscall } = error as NodeJS.ErrnoException;
  if (errno === undefined || syscall === undefined) return undefined;
  const code = CODE_OF_ERRNO[errno] ?? 'NOKV_IO';
  return classify(
    new NokvError(code, `Cannot ${syscall}${path === undefined ? '' : ` ${path}`}: ${errno}`, {
      ...(code === 'NOKV_NO_SPACE' ? {} : { hint: 'Check the path and its permissions' }),
      details: { errno, op: syscall, path: path ?? null },
    }),
  );
}

const CODE_OF_ERRNO: Readonly<Record<string, NokvErrorCode>> = {
  ENOENT: 'NOKV_NOT_FOUND',
  ENOSPC: 'NOKV_NO_SPACE',
  EDQUOT: 'NOKV_NO_SPACE',
  ECONNREFUSED: 'NOKV_BUSY',
  ECONNRESET: 'NOKV_BUSY',
  ETIMEDOUT: 'NOKV_TIMEOUT',
};

function defect(message: string): Failure {
  const hint = 'This is a bug in nokv. Run the command again with DEBUG=nokv, and report the output';
  return plainFailure('NOKV_INTERNAL', message, hint, EXIT_FAILED);
}

function plainFailure(code: FailureCode, message: string, hint: string, exit: number): Failure {
  return { code, message, hint, details: {}, exit, isBug: code === 'NOKV_INTERNAL' };
}
