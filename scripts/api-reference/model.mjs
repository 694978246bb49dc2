/**
 * Reads the public API with TypeDoc, which finds the exports, their inherited members and their comments.
 *
 * TypeDoc shows a type as it is written, and most options are written like `Omit<ScanOptions<K>, Past>`. A reader needs
 * their names, so this file asks the type checker for the properties of each parameter with options. It returns a tree
 * of items:
 *
 *   name, title   such as `put` and `Db.put`
 *   kind          call, property, object (a type with members) or alias
 *   comment       { text, throws, examples, cluster }, or undefined
 *   modules       of an export: the names of the modules that export it
 *   code          the signature of a call, or the type of a property or alias
 *   members       the items of an object
 *   hasMembers    of an alias: true if it has members, which TypeDoc lists only with the tag @interface
 *   returned      of a call: the type of its result
 *   options       of a call: [{ parameter, type, members }]
 *   encodedParameter  of a call: the name of the parameter that also takes encodings, if any
 *   where         the file and line of the declaration, for messages only
 */

import { join, relative } from 'node:path';
import { Application, Converter, OptionDefaults, ReflectionKind, TSConfigReader } from 'typedoc';
import ts from 'typescript';
import { DESCRIBED_ELSEWHERE } from './pages.mjs';

const OPTION_PARAMETERS = new Set(['options', 'range']);
const FORMAT =
  ts.TypeFormatFlags.NoTruncation |
  ts.TypeFormatFlags.UseSingleQuotesForStringLiteralType |
  ts.TypeFormatFlags.UseAliasDefinedOutsideCurrentScope;

/**
 * Replaces the helper types, which a program cannot import, with what they mean. docs/reference/api.md explains `K` and
 * `V`.
 */
const SIMPLER_TYPES = [
  [/<ArrayBuffer(Like)?>|\breadonly (?=\w+\??:)/g, ''],
  [/\bGiven<Uint8Array>/g, 'string | Uint8Array'],
  [/\bGiven<(\w+)>/g, '$1'],
  [/ \| PrefixOf<\w+>|<Uint8Array, Uint8Array>/g, ''],
  [/\bAs<\w+, ([KV])E>/g, 'C$1'],
  [/\b[KV]E\b/g, 'Encoding'],
  [/\bOperationThatFitsItsCollection\b/g, 'BatchInput'],
  [/\bAddresses\b/g, 'string | readonly string[]'],
  [/\bReadonly<PrefixOf<F>>/g, 'readonly IndexValue[]'],
];

/**
 * The values of the options whose declared types only serve the compiler's inference, by the name and the declared type
 * of the option.
 */
const SIMPLER_OPTIONS = new Map([
  ['snapshot: any', 'ClusterSnapshot'],
  ['fields: F', 'readonly string[]'],
  ['ignoreCase: readonly (AnyName<N> | OneOf<F>)[]', 'readonly string[]'],
  ['each: ((AnyName<N> | OneOf<F>) & (E | F[number]))', 'string'],
  ['sparse: S', 'boolean'],
]);

/** Returns `{ page, exports }` for each page. The first exports are the modules themselves. */
export async function readApi(root, pages) {
  const entryPoints = pages.flatMap(({ modules }) => Object.values(modules)).map((source) => join(root, source));
  const app = await Application.bootstrap(
    {
      entryPoints,
      tsconfig: join(root, 'tsconfig.json'),
      // The build checks the types, and doing so again would take most of the time.
      skipErrorChecking: true,
      blockTags: [...OptionDefaults.blockTags, '@cluster'],
      excludeInternal: true,
      excludeProtected: true,
      excludeExternals: true,
      disableSources: true,
      readme: 'none',
      sort: ['source-order'],
      logLevel: 'Error',
    },
    [new TSConfigReader()],
  );
  // The entry points import only a part of src. Without a stable order, unrelated changes would reorder the members of
  // unions.
  const compilerOptions = {
    ...app.options.getCompilerOptions(app.logger),
    stableTypeOrdering: true,
  };
  app.options.setCompilerOptions(entryPoints, compilerOptions, undefined);
  let result;
  // The type checker is available only during the conversion.
  app.converter.on(Converter.EVENT_RESOLVE_END, (context) => {
    context.setActiveProgram(context.programs[0]);
    const reader = new ApiReader(root, context);
    result = pages.map((page) => ({ page, exports: reader.exportsOf(page) }));
  });
  await app.convert();
  if (result === undefined || app.logger.hasErrors()) throw new Error('TypeDoc has failed');
  return result;
}

class ApiReader {
  constructor(root, context) {
    Object.assign(this, { root, context, checker: context.checker });
  }

  exportsOf(page) {
    const items = new Map();
    const modules = Object.entries(page.modules).map(([title, source]) => {
      const module = this.context.project.children.find((child) =>
        this.placeOf(this.context.getSymbolFromReflection(child)).startsWith(`${source}:`),
      );
      for (const child of module.children.filter(({ name }) => name !== 'default')) {
        if (!items.has(child.name)) items.set(child.name, { ...this.exportOf(child), modules: [] });
        items.get(child.name).modules.push(title);
      }
      return { kind: 'module', title, comment: commentOf(module.comment), where: source };
    });
    return [...modules, ...items.values()];
  }

  exportOf(child) {
    const reflection = child.kindOf(ReflectionKind.Reference) ? child.getTargetReflectionDeep() : child;
    const { name } = child;
    const isSecondName = reflection.name !== name && reflection.parent === child.parent;
    if (isSecondName) {
      return {
        ...this.itemOf(reflection, name),
        comment: commentOf(child.comment),
        kind: 'alias',
        code: reflection.name,
      };
    }
    if (reflection.kindOf(ReflectionKind.Function)) return this.memberOf(reflection, name, name);
    const item = this.itemOf(reflection, name);
    const generics = reflection.typeParameters?.map((one) => one.name).join(', ');
    item.declared = generics === undefined ? name : `${name}<${generics}>`;
    if (reflection.kindOf(ReflectionKind.TypeAlias) && reflection.children === undefined) {
      const symbol = this.context.getSymbolFromReflection(reflection);
      const type = this.checker.getDeclaredTypeOfSymbol(symbol);
      const isOfInterface = ((type.symbol?.flags ?? 0) & ts.SymbolFlags.Interface) !== 0;
      const isExempt = isOfInterface || DESCRIBED_ELSEWHERE.includes(name);
      const hasMembers = !type.isUnion() && type.getProperties().length > 0 && !isExempt;
      return {
        ...item,
        kind: 'alias',
        hasMembers,
        code: this.textOf(type, ts.TypeFormatFlags.InTypeAlias),
      };
    }
    const isError = /Error$/.test(name);
    const members = (reflection.children ?? [])
      // A program cannot construct what is exported only as a type, and has no reason to construct an error.
      .filter((one) => one.name !== 'constructor' || (!isError && reflection.kindOf(ReflectionKind.Class)))
      .filter((one) => !(isError && (one.inheritedFrom || one.name === 'name')))
      .filter((one) => !isHidden(this.context.getSymbolFromReflection(one)))
      .map((one) => this.memberOf(one, one.name, `${name}.${one.name}`, reflection));
    return { ...item, kind: 'object', members };
  }

  itemOf(reflection, title, symbol = this.context.getSymbolFromReflection(reflection)) {
    // Overloads share one comment.
    const holders = [reflection, reflection.getSignature, ...(reflection.signatures ?? [])];
    const comment = holders.map((one) => commentOf(one?.comment)).find(Boolean);
    return { name: title, title, comment, where: this.placeOf(symbol) };
  }

  memberOf(reflection, name, title, owner) {
    const isConstructor = name === 'constructor';
    const symbol = this.context.getSymbolFromReflection(isConstructor ? owner : reflection);
    const item = { ...this.itemOf(reflection, title, symbol), name };
    if (owner !== undefined && !isConstructor) item.comment = this.declaredComment(symbol) ?? item.comment;
    const type = this.checker.getTypeOfSymbol(symbol);
    const signatures = isConstructor ? type.getConstructSignatures() : type.getCallSignatures();
    if (signatures.length === 0) return { ...item, ...this.propertyOf(symbol) };
    const called = reflection.flags.isStatic ? title : name.replace(/^\[/, '[Symbol.');
    // The last overload is the plain one. The earlier ones only derive the types of keys and values from the encodings
    // of a call. `batch` repeats a generic overload after the plain one.
    const plain = name === 'batch' ? signatures.findLast((one) => one.typeParameters === undefined) : undefined;
    const signature = name === 'collection' ? signatures[0] : (plain ?? signatures.at(-1));
    const call = this.callOf(isConstructor ? `new ${owner.name}` : called, signature);
    return {
      ...item,
      ...call,
      encodedParameter: name === 'collection' ? undefined : this.encodedParameterOf(signatures.slice(0, -1)),
    };
  }

  /**
   * In an intersection, the later type is the more specific one. TypeDoc would take the first, and misses a getter
   * behind `Omit`.
   */
  declaredComment(symbol) {
    const { context } = this;
    return (symbol.declarations ?? [])
      .toReversed()
      .map((node) =>
        commentOf(ts.isFunctionLike(node) ? context.getSignatureComment(node) : context.getNodeComment(node, false)),
      )
      .find(Boolean);
  }

  encodedParameterOf(signatures) {
    const takesEncodings = (symbol) => this.checker.getTypeOfSymbol(symbol).getProperty('keyEncoding') !== undefined;
    return signatures.flatMap(({ parameters }) => parameters).find(takesEncodings)?.name;
  }

  propertyOf(symbol) {
    const isOptional = (symbol.flags & ts.SymbolFlags.Optional) !== 0;
    const text = this.textOf(this.checker.getTypeOfSymbol(symbol));
    const code = isOptional ? text.replace(/ \| undefined$/, '') : text;
    return { kind: 'property', isOptional, code: SIMPLER_OPTIONS.get(`${symbol.name}: ${code}`) ?? code };
  }

  callOf(called, signature) {
    const options = [];
    const parameters = signature.parameters.map((symbol) => {
      const { name, valueDeclaration } = symbol;
      const isOptional = this.checker.isOptionalParameter(valueDeclaration);
      const type = this.checker.getTypeOfSymbol(symbol);
      let text = this.textOf(type);
      if (isOptional) text = text.replace(/ \| undefined$/, '');
      const members = OPTION_PARAMETERS.has(name) ? this.optionsOf(type) : [];
      if (members.length > 0) {
        options.push({ parameter: name, type: text, members });
        if (!/^\w+(<[KV, ]+>)?$/.test(text)) text = '{ … }';
      }
      return `${name}${isOptional ? '?' : ''}: ${text}`;
    });
    let returned = this.textOf(signature.getReturnType());
    // The type checker forgets the name of an inferred type, such as `Stats`.
    if (returned.startsWith('{')) returned = signature.declaration.type.getText();
    const result = called.startsWith('new ') ? '' : `: ${returned}`;
    const line = `${called}(${parameters.join(', ')})${result}`;
    const folded = `${called}(\n${parameters.map((one) => `  ${one},\n`).join('')})${result}`;
    return { kind: 'call', code: line.length <= 100 ? line : folded, returned, options };
  }

  optionsOf(type) {
    const symbols = this.checker.getPropertiesOfType(this.checker.getNonNullableType(type));
    return symbols.flatMap((symbol) => {
      const where = this.placeOf(symbol);
      if (isHidden(symbol) || where.startsWith('node_modules')) return [];
      const { name } = symbol;
      return [
        {
          name,
          title: name,
          comment: this.declaredComment(symbol),
          where,
          ...this.propertyOf(symbol),
        },
      ];
    });
  }

  textOf(type, flags = 0) {
    const text = this.checker.typeToString(type, undefined, FORMAT | flags);
    return SIMPLER_TYPES.reduce((result, [from, to]) => result.replaceAll(from, to), text);
  }

  placeOf(symbol) {
    const node = symbol?.declarations?.at(-1);
    if (node === undefined) return 'unknown file';
    const file = node.getSourceFile();
    const { line } = file.getLineAndCharacterOfPosition(node.getStart());
    return `${relative(this.root, file.fileName)}:${line + 1}`;
  }
}

/** `@hidden` keeps a member in the published declarations, whereas `@internal` removes it from those too. */
function isHidden(symbol) {
  const tags = (symbol?.declarations ?? []).flatMap((node) => ts.getJSDocTags(node));
  return tags.some(({ tagName }) => ['hidden', 'internal'].includes(tagName.text));
}

function commentOf(comment) {
  const join = (parts) =>
    parts
      .map(({ text }) => text)
      .join('')
      .trim();
  if (comment === undefined || join(comment.summary) === '') return undefined;
  const tagged = (tag) => comment.getTags(tag).map(({ content }) => join(content));
  const [cluster] = tagged('@cluster');
  return { text: join(comment.summary), throws: tagged('@throws'), examples: tagged('@example'), cluster };
}
