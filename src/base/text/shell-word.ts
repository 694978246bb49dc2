/** Quotes the paths and names in a command that a message offers to copy. */

// eslint-disable-next-line no-restricted-syntax -- The shell is a fact of the process, and changes only the text of hints.
let quote: (text: string) => string = posixWord;

/** Returns the text as one word of the user's shell. */
export function shellWord(text: string): string {
  return quote(text);
}

/**
 * Replaces the POSIX rules for this thread. This layer cannot see the platform, so env/platform/shells.ts chooses the
 * rules.
 */
export function setShellQuoting(rules: (text: string) => string): void {
  quote = rules;
}

function posixWord(text: string): string {
  if (/^[\w@%+=:,./-]+$/.test(text)) return text;
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
