/** Lines that fit a terminal of the usual width. */

/** Characters in a line. */
export const LINE_WIDTH = 80;

/**
 * The text in lines of at most `width` characters, cut at spaces; those behind the first begin with `indent` spaces. A word that is
 * longer stays whole: a key is copied and searched for.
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
