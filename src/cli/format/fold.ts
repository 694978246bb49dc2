/** Word wrapping for terminal output. */

/** The default line width, in characters. */
export const LINE_WIDTH = 80;

/**
 * Wraps `text` at spaces into lines of at most `width` characters. Continuation lines start with `indent` spaces. A longer word
 * is not broken, because it may be a key that the user copies or searches for.
 */
export function fold(text: string, width = LINE_WIDTH, indent = 0): string[] {
  const lines: string[] = [];
  let lead = '';
  let rest = text;
  while (lead.length + rest.length > width) {
    const fitting = rest.lastIndexOf(' ', width - lead.length);
    const cut = fitting > 0 ? fitting : rest.indexOf(' ', 1);
    if (cut < 0) break;
    lines.push(lead + rest.slice(0, cut).trimEnd());
    rest = rest.slice(cut).trimStart();
    lead = ' '.repeat(indent);
  }
  return [...lines, lead + rest];
}
