/**
 * Generates one-line programs from the declarations of a release. The name of a program is its kind and its subject:
 *
 *   name T         refers to the exported type
 *   call T.m       calls an overload of a method or a function with the released parameter types, and expects the
 *                  released result
 *   mock T.m       supplies a method with the released signature
 *   wrap T.m       forwards a method, and leaves the types of its parameters to the compiler
 *   derive T.m     takes the released types of the parameters and the result from `Parameters` and `ReturnType`, and
 *                  the other way round
 *   map T.m        passes a method with one parameter to `map`, which adds further arguments
 *   read T.p       expects the released type of a property
 *   narrow T       expects no further member of a union, nor a further value of its discriminant
 *   write T.p      supplies a property with the released type
 *   implement T    supplies the released members and no others, or one member of the released union
 *
 * A type that programs pass to the library must accept all that it did, so it gets the last two kinds. A type that they
 * receive must promise all that it did, so it gets `read` and `narrow`. Many types go both ways.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { isOptional, isPublic, Speller } from './spell-type.mjs';

const OPTIONS = {
  strict: true,
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ES2022,
  lib: ['lib.esnext.d.ts'],
  types: ['node'],
};

/** The type arguments for the parameters with these constraints. */
const CONSTRAINED_ARGUMENTS = { ReadTiming: `'sync'`, 'readonly unknown[]': '[string]' };

const resolved = (checker, symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);

/** Lists the exports of the modules that a source file imports, each under the first name that it has. */
function exportsOf(checker, file) {
  const names = new Map();
  for (const { importClause, moduleSpecifier } of file.statements.filter(ts.isImportDeclaration)) {
    for (const symbol of checker.getExportsOfModule(checker.getSymbolAtLocation(moduleSpecifier))) {
      const target = resolved(checker, symbol);
      if (!names.has(target)) names.set(target, `${importClause.namedBindings.name.text}.${symbol.name}`);
    }
  }
  return names;
}

/** Returns the ways to write an export as a type. A generic type is used with bytes and with other types. */
function usesOf(symbol, name) {
  if (!(symbol.flags & ts.SymbolFlags.Type)) return [`typeof ${name}`];
  const parameters = symbol.declarations[0].typeParameters ?? [];
  if (parameters.length === 0) return [name];
  const argumentOf = (node, free) => CONSTRAINED_ARGUMENTS[node.constraint?.getText()] ?? free;
  const given = (types) => `${name}<${parameters.map((node, i) => argumentOf(node, types[i % 2])).join(', ')}>`;
  return [
    parameters.every((node) => node.default) ? name : given(['Uint8Array', 'Uint8Array']),
    given(['string', 'number']),
  ];
}

/**
 * Finds the types that programs pass to the library, and those that they receive from it, by following the exported
 * functions.
 */
function directionsOf(checker, speller, values) {
  const [passed, received] = [new Set(), new Set()];
  const pending = values.map((type) => [type, false, 0]);
  for (const [type, isPassed, depth] of pending) {
    const seen = isPassed ? passed : received;
    if (seen.has(type) || depth > 12) continue;
    seen.add(type);
    const follow = (next, isReversed = false) => pending.push([next, isPassed !== isReversed, depth + 1]);
    for (const part of type.isUnion() ? type.types : speller.typeArgumentsOf(type)) follow(part);
    if (
      type.isUnion() ||
      !(type.flags & ts.TypeFlags.StructuredType) ||
      !speller.isOwn(type.symbol?.flags & ts.SymbolFlags.TypeLiteral ? undefined : type.symbol)
    ) {
      continue;
    }
    // A program passes back the instances of a class, such as a snapshot or a database, but does not implement them.
    if (
      isPassed &&
      type.getProperties().some((member) => member.declarations?.some((node) => ts.isClassDeclaration(node.parent)))
    ) {
      seen.delete(type);
      continue;
    }
    for (const member of type.getProperties().filter(isPublic)) follow(checker.getTypeOfSymbol(member));
    for (const signature of [...speller.plainSignaturesOf(type), ...type.getConstructSignatures()]) {
      for (const parameter of signature.parameters) follow(checker.getTypeOfSymbol(parameter), true);
      follow(signature.getReturnType());
    }
  }
  const keysOf = (types) =>
    new Set([...types].flatMap((type) => [type, type.aliasSymbol, type.symbol]).filter(Boolean));
  return { passed: keysOf(passed), received: keysOf(received) };
}

function* callsOf(speller, subject, holder, path, type) {
  for (const signature of speller.plainSignaturesOf(type)) {
    const { declared, passed } = speller.parametersOf(signature);
    yield [
      `call ${subject}`,
      `(x: ${holder}, ${declared}) => x${path}(${passed}) satisfies ${speller.spell(signature.getReturnType())}`,
    ];
  }
}

/** The compiler derives these types, and those of a fake's parameters, from the last overload. */
function* derivedPrograms({ checker, speller }, subject, method, signature) {
  const result = speller.spell(signature.getReturnType());
  const types = signature.parameters.map((symbol) => speller.spell(checker.getTypeOfSymbol(symbol)));
  const isPlain = signature.parameters.every((symbol) => !symbol.valueDeclaration?.dotDotDotToken);
  yield [`derive ${subject}`, `(x: ReturnType<${method}>) => x satisfies ${result}`];
  if (!isPlain) return;
  for (const [i, type] of types.entries()) {
    yield [`derive ${subject}`, `(x: ${type}): Parameters<${method}>[${i}] => x`];
    yield [`derive ${subject}`, `(x: Parameters<${method}>[${i}]) => x satisfies ${type}`];
  }
  if (types.length === 1) {
    yield [`map ${subject}`, `(f: ${method}, x: (${types[0]})[]) => x.map(f) satisfies (${result})[]`];
  }
}

function* memberPrograms({ checker, speller }, { name, use, isPassed, isReceived }, member) {
  const subject = `${name}.${member.name}`;
  const part = `Pick<${use}, '${member.name}'>`;
  const type = checker.getTypeOfSymbol(member);
  const method = type.getNonNullableType();
  const last = speller.plainSignaturesOf(method).at(-1);
  if (last !== undefined) {
    const path = `.${member.name}${isOptional(member) ? '!' : ''}`;
    const { passed } = speller.parametersOf(last);
    yield* callsOf(speller, subject, use, path, method);
    yield* derivedPrograms({ checker, speller }, subject, `NonNullable<${use}['${member.name}']>`, last);
    yield [`mock ${subject}`, `(f: ${speller.signature(last)}): ${part} => ({ ${member.name}: f })`];
    yield [`wrap ${subject}`, `(x: ${use}): ${part} => ({ ${member.name}: (${passed}) => x${path}(${passed}) })`];
  } else if (method.getCallSignatures().length > 0) {
    yield [`name ${subject}`, `(x: ${part}) => x`];
  } else {
    if (isReceived) yield [`read ${subject}`, `(x: ${use}) => x.${member.name} satisfies ${speller.spell(type)}`];
    if (isPassed) yield [`write ${subject}`, `(x: { ${speller.member(member)} }): ${part} => x`];
  }
}

function* unionPrograms({ checker, speller }, { name, use, isPassed, isReceived }, type) {
  if (isPassed) yield [`implement ${name}`, `(x: ${speller.structure(type)}): ${use} => x`];
  const tags = type.types.map((one) => one.getProperty('type'));
  // Programs switch over a tagged union even if they only pass it to the library, for example in a wrapper.
  if (tags.every(Boolean)) {
    const values = new Set(tags.map((tag) => speller.spell(checker.getTypeOfSymbol(tag))));
    yield [`narrow ${name}`, `(x: ${use}): ${[...values].join(' | ')} => x.type`];
  } else if (isReceived) {
    yield [`narrow ${name}`, `(x: ${use}) => x satisfies ${speller.structure(type)}`];
  }
}

function* programsOf(context, subject, type) {
  const { name, use, isPassed } = subject;
  yield [`name ${name}`, `(x: ${use}) => x`];
  if (type.isUnion()) yield* unionPrograms(context, subject, type);
  if (type.isUnion() || !(type.flags & ts.TypeFlags.StructuredType)) return;
  yield* callsOf(context.speller, name, use, '', type);
  const members = type.getProperties().filter(isPublic);
  for (const member of members.filter((one) => context.speller.isOwn(one))) {
    yield* memberPrograms(context, subject, member);
  }
  if (isPassed && members.length > 0) {
    yield [
      `implement ${name}`,
      `(x: Pick<${use}, ${members.map((member) => `'${member.name}'`).join(' | ')}>): ${use} => x`,
    ];
  }
}

/**
 * Returns pairs of a name and an expression. `imports` is the head of the programs, with a namespace import for each
 * entry point. `paths` maps those entry points to the declarations in `folder`. A program may be wrong, so the caller
 * must compile it with the release.
 */
export function generatePrograms(folder, imports, paths) {
  const probe = join(folder, 'probe.mts');
  const host = ts.createCompilerHost(OPTIONS);
  const load = (text) => {
    writeFileSync(probe, text);
    const program = ts.createProgram([probe], { paths, ...OPTIONS }, cachingHost(host, probe));
    return [program.getTypeChecker(), program.getSourceFile(probe)];
  };
  const uses = [...exportsOf(...load(imports))].flatMap(([symbol, name]) =>
    usesOf(symbol, name).map((use) => ({ name, use })),
  );
  const [checker, file] = load(imports + uses.map(({ use }, i) => `declare const v${i}: ${use};\n`).join(''));
  const types = file.statements
    .filter(ts.isVariableStatement)
    .map((node) => checker.getTypeAtLocation(node.declarationList.declarations[0]));
  const exported = exportsOf(checker, file);
  const speller = new Speller(
    checker,
    new Map([...exported].filter(([symbol]) => symbol.flags & ts.SymbolFlags.Type)),
    folder,
  );
  const values = [...exported.keys()].filter((symbol) => symbol.flags & ts.SymbolFlags.Value);
  const { passed, received } = directionsOf(
    checker,
    speller,
    values.map((symbol) => checker.getTypeOfSymbol(symbol)),
  );
  return types.flatMap((type, i) => {
    const isIn = (set) => [type, type.aliasSymbol ?? type.symbol].some((key) => set.has(key));
    const subject = {
      isPassed: isIn(passed),
      isReceived: isIn(received) || !isIn(passed),
      ...uses[i],
    };
    return [...programsOf({ checker, speller }, subject, type)];
  });
}

/** The parsed files of all programs. Parsing the standard libraries takes longer than all other work. */
const PARSED = new Map();

function cachingHost(host, changing) {
  const getSourceFile = (name, ...rest) => {
    if (name === changing || !PARSED.has(name)) PARSED.set(name, host.getSourceFile(name, ...rest));
    return PARSED.get(name);
  };
  return { ...host, getSourceFile };
}
