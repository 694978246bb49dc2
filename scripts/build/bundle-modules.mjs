/**
 * Takes a bundle of esbuild apart into its modules, and finds the references between them.
 *
 * esbuild puts all modules into one scope, writes a comment with the path before each, and renames every variable that
 * would shadow a top-level name. An identifier that equals a top-level name is therefore a reference to it, and no
 * scope analysis is needed.
 */

import ts from 'typescript';

/** The path of the module that holds esbuild's helper functions. */
export const HELPERS = 'helpers';
/**
 * The build rewrites the specifier of each `import()` to this prefix, followed by the export name of the module's
 * namespace.
 */
export const DYNAMIC = 'dynamic:';

/**
 * Returns the modules, the module that declares each top-level name, and the name behind each export.
 *
 * A module has a `path` and `parts`. The parts are its code as CommonJS: strings, and references
 * `{ name, before, after, isDynamic }`, whose text is `before`, an expression for the name, and `after`. `statements`
 * has the same parts by their position `at` in the bundle, which is the order of evaluation; the statements of several
 * modules may alternate. `inputs` is the table of that name in esbuild's metadata.
 */
export function modulesOf(text, inputs) {
  const { statements } = ts.createSourceFile('bundle.js', text, ts.ScriptTarget.Latest);
  const exportList = statements.find(ts.isExportDeclaration).exportClause.elements;
  const exported = new Map(exportList.map((one) => [one.name.text, (one.propertyName ?? one.name).text]));
  const modules = new Map();
  const declared = new Map();
  let path = HELPERS;
  for (const statement of statements) {
    for (const { pos, end } of ts.getLeadingCommentRanges(text, statement.pos) ?? []) {
      const comment = text.slice(pos + '// '.length, end);
      if (comment in inputs) path = comment;
    }
    const names = namesDeclaredBy(statement);
    // The output is CommonJS, so it needs no substitute for `require`.
    if (ts.isExportDeclaration(statement) || names[0]?.name === '__require') continue;
    if (!modules.has(path)) modules.set(path, { path, statements: [] });
    const module = modules.get(path);
    module.statements.push(statement);
    for (const { name, isAssignedLater } of names) declared.set(name, { module, isAssignedLater });
  }
  for (const module of modules.values()) {
    module.onlyDeclares = module.statements.every((node) => namesDeclaredBy(node).length > 0);
    const context = { text, declared, exported, module };
    module.statements = module.statements.map((node) => ({
      at: node.pos,
      parts: partsOf(node, context),
    }));
    module.parts = module.statements.flatMap(({ parts }) => parts);
  }
  return { modules: [...modules.values()], declared, exported };
}

function namesDeclaredBy(statement) {
  if (ts.isImportDeclaration(statement)) return bindingsOf(statement).map(([, name]) => ({ name }));
  if (!ts.isVariableStatement(statement)) return statement.name ? [{ name: statement.name.text }] : [];
  const namesIn = (pattern) =>
    pattern === undefined
      ? []
      : ts.isIdentifier(pattern)
        ? [pattern.text]
        : pattern.elements.flatMap((element) => namesIn(element.name));
  return statement.declarationList.declarations.flatMap(({ name: pattern, initializer }) =>
    namesIn(pattern).map((name) => ({ name, isAssignedLater: initializer === undefined })),
  );
}

/**
 * Returns pairs of an imported property and its local name. The property is undefined if the name stands for the whole
 * module.
 */
function bindingsOf({ importClause }) {
  const { name, namedBindings } = importClause ?? {};
  const whole = [name, namedBindings?.name].filter(Boolean).map(({ text }) => [undefined, text]);
  const named = namedBindings?.elements ?? [];
  return [...whole, ...named.map((one) => [(one.propertyName ?? one.name).text, one.name.text])];
}

/** process.getBuiltinModule works wherever the code is run or bundled, even without `require`. */
const builtin = (path) => `process.getBuiltinModule(${JSON.stringify(path)})`;

function partsOf(statement, { text, declared, exported, module }) {
  if (ts.isImportDeclaration(statement)) {
    const loaded = builtin(statement.moduleSpecifier.text);
    return bindingsOf(statement).map(
      ([property, name]) => `\nconst ${name} = ${loaded}${property ? `.${property}` : ''};`,
    );
  }
  const parts = [];
  let done = statement.pos;
  const replace = (start, end, part) => {
    parts.push(text.slice(done, start), part);
    done = end;
  };
  const visit = (node, parent) => {
    if (ts.isIdentifier(node)) {
      const name = node.text;
      const start = node.end - name.length;
      const isShorthand = ts.isShorthandPropertyAssignment(parent) && parent.name === node;
      const isName = [parent.name, parent.propertyName, parent.label].includes(node);
      if (isName && !isShorthand) return;
      if (name === '__require') {
        replace(start, node.end, 'require');
      } else if ((declared.get(name)?.module ?? module) !== module) {
        replace(start, node.end, { name, before: isShorthand ? `${name}: ` : '', after: '' });
      }
    } else if (isImportOfLiteral(node)) {
      const path = node.arguments[0].text;
      const [before, after] = ['Promise.resolve().then(() => ', ')'];
      const part = path.startsWith(DYNAMIC)
        ? { name: exported.get(path.slice(DYNAMIC.length)), before, after, isDynamic: true }
        : before + builtin(path) + after;
      replace(node.expression.end - 'import'.length, node.end, part);
    } else {
      ts.forEachChild(node, (child) => void visit(child, node));
    }
  };
  visit(statement, undefined);
  return [...parts, text.slice(done, statement.end)];
}

const isImportOfLiteral = (node) =>
  ts.isCallExpression(node) &&
  node.expression.kind === ts.SyntaxKind.ImportKeyword &&
  ts.isStringLiteral(node.arguments[0]);
