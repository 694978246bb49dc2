/**
 * Bundles declaration files into one file for each entry point, with only the declarations that its exports reach.
 *
 * Each declaration exists once. It goes to the first entry point that exports it, and the other files refer to it
 * there. A declaration that no entry point exports goes to the namespace `Internal` of the first one that reaches it.
 * A program with `declaration: true` must name every type that it infers, and can do so only through an entry point.
 * That is why this file exists: the usual bundlers leave such types unexported, or put them into an unreachable chunk.
 */

import ts from 'typescript';

const { Alias, Value, ValueModule } = ts.SymbolFlags;
const INDENT = '    ';
/** None of TypeScript's default libraries declares `Symbol.dispose`. */
const HEAD = '/// <reference lib="esnext.disposable" />';
const INTERNAL_COMMENT = '/** Types that only the compiler should name. They can change with any release. */';

/**
 * Returns the text of each bundle by the name of its entry point.
 * @param {ts.Program} program has no default library, so every name that it resolves belongs in a bundle
 * @param {Record<string, string>} entries the declaration file of each entry point, by name
 * @throws Error if a public type mentions a class of NoKV that no entry point exports as a value
 */
export function bundleTypes(program, entries) {
  const bundler = new Bundler(program);
  const bundles = Object.entries(entries).map(([name, file]) => bundler.bundleOf(name, program.getSourceFile(file)));
  // The loop also visits the declarations that `add` appends meanwhile.
  for (const bundle of bundles) for (const item of bundle.items) item.text = bundler.declarationOf(item);
  return Object.fromEntries(bundles.map((bundle) => [bundle.name, textOf(bundle)]));
}

function textOf({ imports, items, exports }) {
  const texts = (isPublic) => items.filter((item) => item.isPublic === isPublic).map(({ text }) => text);
  const internal = texts(false).map((text) => text.replaceAll(/^(?=.)/gm, INDENT));
  const namespace = [INTERNAL_COMMENT, 'declare namespace Internal {', ...internal, '}', 'export type { Internal };'];
  return [
    HEAD,
    ...[...imports].map((name) => `import * as ${name}Entry from './${name}.js';`),
    ...exports,
    ...texts(true),
    ...(internal.length > 0 ? namespace : []),
    '',
  ].join('\n');
}

/** Returns the top-level statement of a declaration, or undefined for a member, a parameter or a module. */
function statementOf(declaration) {
  const statement = ts.isVariableDeclaration(declaration) ? declaration.parent.parent : declaration;
  return statement.parent !== undefined && ts.isSourceFile(statement.parent) ? statement : undefined;
}

class Bundler {
  /** The item of each symbol that has a place in a bundle. */
  items = new Map();

  constructor(program) {
    this.checker = program.getTypeChecker();
  }

  /** Places the exports of an entry point that no earlier one has. */
  bundleOf(name, file) {
    const bundle = { name, imports: new Set(), items: [], exports: [] };
    for (const exported of this.checker.getExportsOfModule(this.checker.getSymbolAtLocation(file))) {
      const symbol = this.resolved(exported);
      const isValue = (symbol.flags & Value) !== 0;
      if (isValue && exported.declarations.some(ts.isTypeOnlyImportOrExportDeclaration)) {
        throw new Error(`An entry point exports only the type of the class ${exported.name}. Declare an interface.`);
      }
      const item =
        this.items.get(symbol) ?? this.add(bundle, symbol, exported.name === 'default' ? symbol.name : exported.name);
      const specifier = item.name === exported.name ? item.name : `${item.name} as ${exported.name}`;
      const list = `export ${isValue ? '' : 'type '}{ ${specifier} }`;
      if (item.bundle !== bundle) bundle.exports.push(`${list} from './${item.bundle.name}.js';`);
      else if (item.name !== exported.name) bundle.exports.push(`${list};`);
    }
    return bundle;
  }

  /** `user` is the item that mentions the symbol, or undefined for an export. */
  add(bundle, symbol, wanted, user) {
    let name = wanted;
    for (let n = 2; bundle.items.some((item) => item.name === name); n++) name = `${wanted}${n}`;
    const item = { bundle, symbol, name, user, isPublic: user === undefined };
    const isOwnClass = symbol.declarations.some((node) => ts.isClassDeclaration(node) && !isOfPackage(node));
    if (isOwnClass && !item.isPublic) {
      const path = [];
      for (let at = item; at !== undefined; at = at.user) path.unshift(at.symbol.name);
      throw new Error(`A public type mentions an internal class: ${path.join(' > ')}. Declare an interface.`);
    }
    bundle.items.push(item);
    this.items.set(symbol, item);
    return item;
  }

  resolved(symbol) {
    return symbol !== undefined && (symbol.flags & Alias) !== 0 ? this.checker.getAliasedSymbol(symbol) : symbol;
  }

  /** Returns all statements that declare an item, such as the overloads of a function, each with its doc comment. */
  declarationOf(item) {
    const statements = item.symbol.declarations.map(statementOf);
    const texts = statements.map((statement) => {
      const code = this.rewritten(statement, item).replace(/^(export )?(declare )?/, '');
      const isType = ts.isInterfaceDeclaration(statement) || ts.isTypeAliasDeclaration(statement);
      const modifiers = item.isPublic ? `export ${isType ? '' : 'declare '}` : '';
      const comment = statement.jsDoc?.at(-1).getText();
      return `${comment === undefined ? '' : `${comment}\n`}${modifiers}${code}`;
    });
    return texts.join('\n');
  }

  /** Returns the text of a node in the declaration of `item`, in which each name leads to its place in the bundles. */
  rewritten(node, item) {
    const result = this.resultOfFunction(node);
    if (result !== undefined) return this.rewritten(result, item);
    if (ts.isImportTypeNode(node)) {
      const types = node.typeArguments?.map((type) => this.rewritten(type, item)).join(', ');
      const name = this.referenceTo(node.qualifier, item);
      if (name === undefined) throw new Error(`Cannot bundle ${node.getText()} in the type ${item.name}`);
      return `${node.isTypeOf ? 'typeof ' : ''}${name}${types === undefined ? '' : `<${types}>`}`;
    }
    const reference =
      ts.isEntityName(node) || ts.isPropertyAccessExpression(node) ? this.referenceTo(node, item) : undefined;
    if (reference !== undefined) return reference;
    const source = node.getSourceFile().text;
    let [text, position] = ['', node.getStart()];
    node.forEachChild((child) => {
      text += source.slice(position, child.getStart()) + this.rewritten(child, item);
      position = child.end;
    });
    return text + source.slice(position, node.end);
  }

  /** Returns the result type that `ReturnType<typeof f>` stands for. The parameters of `f` then stay unpublished. */
  resultOfFunction(node) {
    if (!ts.isTypeReferenceNode(node) || node.typeName.getText() !== 'ReturnType') return undefined;
    const [query] = node.typeArguments;
    if (!ts.isTypeQueryNode(query)) return undefined;
    const declaration = this.resolved(this.checker.getSymbolAtLocation(query.exprName))?.declarations?.at(-1);
    return declaration !== undefined && ts.isFunctionDeclaration(declaration) ? declaration.type : undefined;
  }

  /** Returns how `user` refers to the top-level declaration that `name` denotes, or undefined if it denotes none. */
  referenceTo(name, user) {
    // In `typeof this`, the keyword is an identifier, which the checker resolves to the enclosing class.
    if (name.getText() === 'this') return undefined;
    const symbol = this.resolved(this.checker.getSymbolAtLocation(name));
    const declaration = symbol?.declarations?.[0];
    if (declaration === undefined || (symbol.flags & ValueModule) !== 0 || !statementOf(declaration)) return undefined;
    // An import that renames a type, such as `ScanOptions as ByteScanOptions`, has already found it a distinct name.
    const item = this.items.get(symbol) ?? this.add(user.bundle, symbol, name.getText().split('.').at(-1), user);
    const isLocal = item.bundle === user.bundle;
    if (!isLocal) user.bundle.imports.add(item.bundle.name);
    const isInScope = item.isPublic || (isLocal && !user.isPublic);
    return `${isLocal ? '' : `${item.bundle.name}Entry.`}${isInScope ? '' : 'Internal.'}${item.name}`;
  }
}

const isOfPackage = (node) => node.getSourceFile().fileName.includes('/node_modules/');
