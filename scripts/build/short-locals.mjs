/**
 * Gives short names to parameters and local variables, because V8 spends much of the library's start-up on scanning names. esbuild's
 * minifier would also rename private methods, local functions and classes, whose names appear in stack traces.
 *
 * The input comes from an esbuild bundle, in which no local variable has the name of a top-level or global one that the bundle uses.
 * Within one top-level statement, all uses of a name can therefore be replaced without a scope analysis.
 */
import ts from 'typescript';

const LETTERS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';

/** Returns the code with short local names. */
export function withShortLocals(code) {
  const { statements } = ts.createSourceFile('chunk.js', code, ts.ScriptTarget.Latest);
  let [result, done] = ['', 0];
  for (const statement of statements) {
    const { uses, locals } = variablesOf(statement);
    const shortNames = shortNamesOf(uses, locals);
    for (const { name, end, isShorthand } of uses) {
      if (!shortNames.has(name)) continue;
      result +=
        code.slice(done, end - name.length) +
        (isShorthand ? `${name}: ` : '') +
        shortNames.get(name);
      done = end;
    }
  }
  return result + code.slice(done);
}

const isFunctionOrClass = (node) => ts.isFunctionLike(node) || ts.isClassLike(node);
const isVariable = (node) =>
  ts.isParameter(node) || ts.isVariableDeclaration(node) || ts.isBindingElement(node);

/** Returns every identifier that names a variable, in the order of the code, and the names of the variables that may be renamed. */
function variablesOf(statement) {
  const uses = [];
  const [locals, kept] = [new Set(), new Set()];
  const visit = (node, parent, grandparent, isInFunction) => {
    if (!ts.isIdentifier(node)) {
      const isInside = isInFunction || ts.isFunctionLike(node);
      ts.forEachChild(node, (child) => void visit(child, node, parent, isInside));
      return;
    }
    const { text: name, end } = node;
    let isShorthand = false;
    if (parent.propertyName === node || parent.label === node) return;
    if (parent.name === node) {
      if (isVariable(parent)) {
        const namesFunction =
          parent.initializer !== undefined && isFunctionOrClass(parent.initializer);
        (isInFunction && !namesFunction ? locals : kept).add(name);
        isShorthand =
          ts.isObjectBindingPattern(grandparent) && !parent.propertyName && !parent.dotDotDotToken;
      } else if (ts.isShorthandPropertyAssignment(parent)) isShorthand = true;
      else if (
        ts.isFunctionDeclaration(parent) ||
        ts.isFunctionExpression(parent) ||
        ts.isClassLike(parent)
      )
        kept.add(name);
      else return;
    }
    // An anonymous function also takes its name from the variable that it is assigned to.
    if (ts.isBinaryExpression(parent) && parent.left === node && isFunctionOrClass(parent.right))
      kept.add(name);
    uses.push({ name, end, isShorthand });
  };
  visit(statement, undefined, undefined, false);
  return { uses, locals: [...locals].filter((name) => !kept.has(name)) };
}

/** Maps the local names to names that the statement does not use. The most frequent ones get the shortest. */
function shortNamesOf(uses, locals) {
  const counts = new Map();
  for (const { name } of uses) counts.set(name, (counts.get(name) ?? 0) + 1);
  // A digit never makes a keyword.
  const nameAt = (i) =>
    LETTERS[i % LETTERS.length] + (i < LETTERS.length ? '' : Math.floor(i / LETTERS.length));
  const shortNames = new Map();
  let next = 0;
  for (const name of locals.sort((a, b) => counts.get(b) - counts.get(a))) {
    while (counts.has(nameAt(next))) next++;
    shortNames.set(name, nameAt(next++));
  }
  return shortNames;
}
