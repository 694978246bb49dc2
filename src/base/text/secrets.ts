/**
 * Recognizes secrets in a command line and in environment variables, and removes them from text. All code that shows
 * arguments (the lock file, /debug/vars, errors, standard error) goes through this module.
 */

import { containsKeyText, NO_KEY } from '../encryption-keys/key-names.js';

export const HIDDEN = '(hidden)';

/**
 * Matches a flag or variable whose value is a secret. It also covers the flags of a program that embeds the database.
 */
const SECRET_NAME =
  /^(--?|NOKV_)[\w-]*(secret|password|passwd|pass|secret[-_]access[-_]key|(encryption|backup)[-_]key)$/i;
/** Matches a flag or variable that takes the file of an encryption key. By mistake, it may get the key itself. */
const KEY_FILE_NAME = /^(--|NOKV_)[\w-]*(key|from|to)[-_]file$/i;

function isSecret(name: string, value: string): boolean {
  if (KEY_FILE_NAME.test(name)) return containsKeyText(value);
  return SECRET_NAME.test(name) && !(isKeyName(name) && value.trim() === NO_KEY);
}

const isKeyName = (name: string): boolean => /(encryption|backup)[-_]key$/i.test(name);
const takesKeys = (name: string): boolean => isKeyName(name) || KEY_FILE_NAME.test(name);

/**
 * Returns the flag of which each argument may be the value. A shell splits an unquoted list of keys, all of which
 * belong to its flag.
 */
function flagsOf(argv: readonly string[]): string[] {
  let listFlag: string | undefined;
  return argv.map((word, i) => {
    const before = argv[i - 1] ?? '';
    if (!containsKeyText(word)) listFlag = undefined;
    const own = listFlag ?? before;
    if (containsKeyText(word)) listFlag = [assignedSecret(word)?.name ?? own].find(takesKeys);
    return own;
  });
}

/** Each pattern has three groups: the text before a password in an address, the password, and the text after it. */
const PASSWORD_IN_ADDRESS: readonly RegExp[] = [
  // A password that was not percent-encoded may contain "/" and "@".
  /(:\/\/[^/:]*:)(.+)(@)/s,
  // redis-cli takes a lone user name for the password.
  /(\brediss?:\/\/)([^:]+)(@)/i,
  /^([^/:]*:)(?!\/\/)(.+)(@[\w.-]+:\d+)/s,
  /([?&](?:password|secret)=)([^&]+)()/i,
];

/**
 * A shorter value is hidden only beside its flag or in its URL. Elsewhere it would match ordinary words and numbers.
 */
const BARE_LENGTH_MIN = 4;

export interface FoundSecret {
  /** The flag or variable that gives the secret. Empty for a password in an address. */
  readonly name: string;
  readonly value: string;
}

/** Returns the arguments with every secret replaced by HIDDEN. */
export function hideSecrets(argv: readonly string[]): string[] {
  const flags = flagsOf(argv);
  return argv.map((word, i) => {
    if (isSecret(flags[i] as string, word)) return HIDDEN;
    const assigned = assignedSecret(word);
    if (assigned !== undefined) return `${assigned.name}=${HIDDEN}`;
    return PASSWORD_IN_ADDRESS.reduce((text, form) => text.replace(form, `$1${HIDDEN}$3`), word);
  });
}

/**
 * Returns a text that was given as an address without its password. Unlike an argument of unknown meaning, it may lack
 * the port.
 */
export function hidePassword(address: string): string {
  const [shown = ''] = hideSecrets([address]);
  return shown === address ? address.replace(/^([a-z][\w+.-]*:\/\/)?.*@/is, `$1${HIDDEN}@`) : shown;
}

/** Returns the secrets among the arguments, followed by those in the NOKV_ variables. */
export function findSecrets(
  argv: readonly string[],
  variables: Readonly<Record<string, string | undefined>>,
): FoundSecret[] {
  const own = Object.entries(variables).filter(([name]) => name.startsWith('NOKV_'));
  const words = [...argv, ...own.map(([name, value = '']) => `${name}=${value}`)];
  const flags = flagsOf(argv);
  const found = words.flatMap((word, i): FoundSecret[] => {
    const name = flags[i] ?? '';
    if (isSecret(name, word)) return [{ name, value: word }];
    const assigned = assignedSecret(word);
    if (assigned !== undefined) return [assigned];
    return PASSWORD_IN_ADDRESS.map((form) => ({ name: '', value: form.exec(word)?.[2] ?? '' }));
  });
  // A variable may hold several encryption keys, of which a text may quote one.
  const split = ({ name, value }: FoundSecret): FoundSecret[] =>
    (takesKeys(name) ? value.split(/\s+/) : [value]).map((one) => ({ name, value: one }));
  return found.flatMap(split).filter(({ value }) => value !== '');
}

function assignedSecret(word: string): FoundSecret | undefined {
  const at = word.indexOf('=');
  if (at < 0 || !isSecret(word.slice(0, at), word.slice(at + 1))) return undefined;
  return { name: word.slice(0, at), value: word.slice(at + 1) };
}

/**
 * Returns the text with each of the secrets replaced by HIDDEN, except where a secret is only a part of a longer word.
 */
export function redact(text: string, secrets: readonly FoundSecret[]): string {
  if (secrets.length === 0) return text;
  const patterns = secrets
    .toSorted((a, b) => b.value.length - a.value.length)
    .map(({ name, value }) => {
      const literal = RegExp.escape(value);
      if (value.length >= BARE_LENGTH_MIN) return `(?<![a-zA-Z0-9])${literal}(?![a-zA-Z0-9])`;
      return name === '' ? `(?<=[:/])${literal}(?=@)` : `(?<=${name}[= ])${literal}`;
    });
  return text.replace(new RegExp(patterns.join('|'), 'g'), HIDDEN);
}

/**
 * Returns the reason of an error of JSON.parse without the excerpt of the input that V8 adds. The input may be the
 * wrong file, such as a secret or a private key.
 */
export function jsonErrorReason(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  return message.endsWith('is not valid JSON') ? 'Unexpected token' : message;
}
