/** The error replies. Errors that Redis also has use its exact texts; backend errors include their code and hint. */

import type { NokvError } from '../../base/errors.js';
import { RedisError } from './reply.js';

export const NOAUTH = new RedisError('NOAUTH Authentication required.');
export const WRONGPASS = new RedisError('WRONGPASS invalid username-password pair or user is disabled.');
export const ASTRAY = new RedisError(
  'ERR DB index is out of range: this connection has selected a database that is not there; SELECT one of 0 to 15 first',
);
/** Tools recognize this text, and then go on without the commands of Redis Cluster. */
export const CLUSTER_DISABLED = new RedisError('ERR This instance has cluster support disabled');
export const GATEWAY_DOWN = new RedisError('CLUSTERDOWN No region of the cluster answers this gateway');
export const SYNTAX_ERROR = new RedisError('ERR syntax error');
export const NOT_AN_INTEGER = new RedisError('ERR value is not an integer or out of range');
export const NOT_A_FLOAT = new RedisError('ERR value is not a valid float');
export const NO_SUCH_KEY = new RedisError('ERR no such key');
export const NOT_POSITIVE = new RedisError('ERR value is out of range, must be positive');
export const BAD_NUMKEYS = new RedisError('ERR numkeys should be greater than 0');
export const NEGATIVE_LIMIT = new RedisError("ERR LIMIT can't be negative");

/** The total number of argument bytes that an error message quotes. */
const SHOWN_BYTES_MAX = 128;

export function unknownCommand(args: readonly Buffer[]): RedisError {
  const name = shown(args[0], SHOWN_BYTES_MAX);
  let rest = '';
  for (let i = 1; i < args.length && rest.length < SHOWN_BYTES_MAX; i++) {
    rest += `'${shown(args[i], SHOWN_BYTES_MAX - rest.length)}' `;
  }
  return new RedisError(`ERR unknown command '${name}', with args beginning with: ${rest}`);
}

export function unsupportedCommand(name: string, reason: string): RedisError {
  return new RedisError(`ERR '${name}' is not supported by nokv: ${reason}`);
}

export function wrongArity(name: string): RedisError {
  return new RedisError(`ERR wrong number of arguments for '${name}' command`);
}

export function unknownSubcommand(command: string, subcommand: Buffer | undefined): RedisError {
  return new RedisError(
    `ERR unknown subcommand '${shown(subcommand, SHOWN_BYTES_MAX)}'. Try ${command.toUpperCase()} HELP.`,
  );
}

/** Formats bytes as one line of text. Invalid UTF-8 becomes U+FFFD. */
export function shown(bytes: Buffer | undefined, lengthMax: number): string {
  return (bytes ?? Buffer.alloc(0)).toString('utf8', 0, lengthMax).replaceAll(/[\r\n\0]/g, ' ');
}

const DISK_FAILURES: ReadonlySet<string> = new Set(['NOKV_NO_SPACE', 'NOKV_READ_ONLY', 'NOKV_IO']);

/**
 * Converts a backend failure to an error reply. Disk failures use the prefix MISCONF, which clients know from a Redis
 * server that can read but not write. The rest of the text gives the real error code and the remedy.
 */
export function storeError(error: NokvError): RedisError {
  const what = `${oneLine(error.message)} [${error.code}]; ${oneLine(error.hint)}`;
  const isUnknown = error.outcome === 'unknown';
  if (DISK_FAILURES.has(error.code)) {
    const doubt = isUnknown ? '; this write may be stored all the same' : '';
    return new RedisError(`MISCONF Cannot persist writes: ${what}${doubt}`);
  }
  // Clients retry by the first word, so the outcome takes precedence over the code.
  if (isUnknown) return new RedisError(`UNKNOWN It may be written, or may be yet: ${what}`);
  switch (error.code) {
    case 'NOKV_BUSY':
      return new RedisError(`BUSY ${what}`);
    case 'NOKV_CONFLICT':
      return new RedisError(`TRYAGAIN ${what}`);
    case 'NOKV_TIMEOUT':
      return new RedisError(`CLUSTERDOWN Nothing was written: ${what}`);
    default:
      return new RedisError(`ERR ${what}`);
  }
}

function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, ' ');
}

/** Returns the error for surplus arguments of a subcommand. */
export function tooManyArguments(command: string, args: readonly Buffer[]): RedisError {
  return new RedisError(
    `ERR unknown subcommand or wrong number of arguments for '${shown(args[1], SHOWN_BYTES_MAX)}'. Try ${command} HELP.`,
  );
}
