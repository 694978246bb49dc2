/**
 * Repeats the credentials of a command in a command that it suggests, which a protected cluster would otherwise refuse.
 */

import { shellWord } from './shell-word.js';

/** --secret and --password are never repeated. */
const REPEATED = ['user', 'password-file', 'secret-file', 'tls-ca', 'tls-cert', 'tls-key'] as const;

export type AccessFlags = Readonly<Partial<Record<(typeof REPEATED)[number], string | undefined>>>;

/** Returns the flags that were given, each with a leading space. */
export function accessArguments(flags: AccessFlags): string {
  return REPEATED.map((name) => {
    const value = flags[name];
    return value === undefined ? '' : ` --${name} ${shellWord(value)}`;
  }).join('');
}
