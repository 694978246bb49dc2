/** Heuristics on the source text of the user's function of `modify` (modify-function.ts). */

/**
 * Matches a comment, an identifier, a string, an escaped character of a regular expression, an operator that contains
 * `=`, or any other character. Every character outside ASCII, except for white space, counts as a letter.
 */
const TOKEN =
  /\/\/.*|\/\*[^]*?\*\/|(?:[\w$]|[^\0-\x7f\s])+|(['"`])(?:\\.|(?!\1)[^\\\n])*\1|\\.|=>|[=!]==?|\.\.\.|[-+*/%^|&?<>]*=|\S/g;
const COMMENT = /^\/[/*]/;
const ASSIGNMENT = /^(?:[-+*/%^|&?]{0,2}|<<|>>>?)=$/;
const RETURNS_IMPLICITLY = /^(?:async\b\s*)?(?:[^\s(){}=]+|\([^)]*\))\s*=>\s*[^\s{]/;
const FIRST_PARAMETER = /^(?:async\b\s*)?(?:[^(){}=]*\()?\s*([^\s(){}[\].,=/]+)/;

const withoutComments = (source: string): string =>
  source.replace(TOKEN, (token) => (COMMENT.test(token) ? ' ' : token));

/** True for an arrow function whose body is an expression, so that it may return a value by accident. */
export const returnsImplicitly = (source: string): boolean => RETURNS_IMPLICITLY.test(withoutComments(source));

/**
 * True if the source of a function assigns or deletes a field of its argument. That changes nothing if the field
 * already has the value, so a comparison of the rows does not reveal it. A second call would repeat side effects, and a
 * Proxy would break `structuredClone`.
 */
export function assignsField(source: string): boolean {
  const code = withoutComments(source);
  const name = FIRST_PARAMETER.exec(code)?.[1];
  const tokens: readonly string[] = code.match(TOKEN) ?? [];
  return tokens.some((token, at) => {
    if (token !== name || tokens[at - 1] === '.') return false;
    const end = endOfChain(tokens, at + 1);
    if (end === at + 1) return false;
    if (tokens[at - 1] === 'delete') return true;
    return tokens[end - 1] !== ')' && ASSIGNMENT.test(tokens[end] ?? '');
  });
}

/** Returns the position after the member accesses and calls that begin at `start`. */
function endOfChain(tokens: readonly string[], start: number): number {
  let depth = 0;
  for (let at = start; at < tokens.length; at++) {
    const token = tokens[at];
    if (token === '(' || token === '[') depth++;
    else if (depth > 0) depth -= token === ')' || token === ']' ? 1 : 0;
    else if (token !== '.' && tokens[at - 1] !== '.') return at;
  }
  return tokens.length;
}
