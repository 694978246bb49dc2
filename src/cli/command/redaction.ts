/**
 * Keeps the secrets in this command's arguments and variables out of its diagnostics. Rows on standard output are never
 * changed.
 */

import { findSecrets, redact } from '../../base/text/secrets.js';

export function redactText(text: string): string {
  return redact(text, findSecrets(process.argv, process.env));
}

/** Returns a copy of the details of an error in which all strings are redacted. */
export function redactDetails<T extends object>(details: T): T {
  const entries = Object.entries(details).map(([name, value]: [string, unknown]) => [
    name,
    typeof value === 'string' ? redactText(value) : value,
  ]);
  return Object.fromEntries(entries) as T;
}

/**
 * Redacts all text that is written to standard error from now on. This also covers oclif, whose DEBUG output lists the
 * arguments.
 */
export function redactStandardError(): void {
  const secrets = findSecrets(process.argv, process.env);
  if (secrets.length === 0) return;
  const write = process.stderr.write.bind(process.stderr) as (...args: unknown[]) => boolean;
  process.stderr.write = (data: unknown, ...rest: unknown[]): boolean =>
    write(typeof data === 'string' ? redact(data, secrets) : data, ...rest);
}
