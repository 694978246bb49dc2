/**
 * Escapes the characters that a terminal would obey, so that text from a file, a row or another process is only
 * displayed.
 */

/** Control characters other than line feed and tab, and the characters that reorder the text around them. */
const ACTIVE = /(?![\n\t])[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu;

const hexOf = (character: string, digits: number): string => character.charCodeAt(0).toString(16).padStart(digits, '0');

const escaped = (character: string): string =>
  character <= '\xff' ? `\\x${hexOf(character, 2)}` : `\\u${hexOf(character, 4)}`;

/** Keeps line feeds and tabs. The result is for people; it cannot always be converted back. */
export function harmless(text: string): string {
  return text.replace(ACTIVE, escaped);
}

/** Also escapes line feeds and tabs, which would let a table cell imitate further rows or columns. */
export function harmlessCell(text: string): string {
  return harmless(text).replace(/[\n\t]/g, escaped);
}

/**
 * Escapes the characters that JSON.stringify leaves as they are, such as U+009B. The result parses to the same value.
 */
export function harmlessJson(json: string): string {
  return json.replace(ACTIVE, (character) => `\\u${hexOf(character, 4)}`);
}
