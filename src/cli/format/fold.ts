/** Word wrapping for terminal output. */

/** The default line width, in characters. */
export const LINE_WIDTH = 80;

/** Matches the space between a number and its unit, as in "50 %" and "1.5 MiB". */
const BEFORE_UNIT = /(?<=\d) (?=(?:%|(?:[KMGTP]i)?B|ms|[smhd])(?![\w-]))/g;

/**
 * Wraps `text` at spaces into lines of at most `width` characters. Continuation lines start with `indent` spaces. A
 * longer word is not broken, because it may be a key that the user copies or searches for. A unit stays with its
 * number.
 */
export function fold(text: string, width = LINE_WIDTH, indent = 0): string[] {
  const lines: string[] = [];
  let lead = '';
  let rest = text;
  // The cuts are searched in a copy of the same length, in which the spaces that must not break are masked.
  const masked = text.replace(BEFORE_UNIT, '_');
  while (lead.length + rest.length > width) {
    const words = masked.slice(text.length - rest.length);
    const fitting = words.lastIndexOf(' ', width - lead.length);
    const cut = fitting > 0 ? fitting : words.indexOf(' ', 1);
    if (cut < 0) break;
    lines.push(lead + rest.slice(0, cut).trimEnd());
    rest = rest.slice(cut).trimStart();
    lead = ' '.repeat(indent);
  }
  return [...lines, lead + rest];
}

/** Wraps a line for a terminal. In a pipe it stays one line, so that grep finds it as a whole. */
export function foldOnTerminal(text: string, indent: number): string[] {
  return process.stdout.isTTY ? fold(text, LINE_WIDTH, indent) : [text];
}
