/** Finds the optional options of an API that refuse `undefined` under `exactOptionalPropertyTypes`. */

import ts from 'typescript';

/**
 * Follows the exports of the entry points through all declarations for which `isOwn` holds. An option is a property of
 * a type that a program passes to the API. A type with methods is a handle, which holds no options.
 */
export function optionsWithoutUndefined(
  entries: readonly string[],
  compilerOptions: ts.CompilerOptions,
  isOwn: (file: string) => boolean,
): ts.Node[] {
  const program = ts.createProgram(entries, { ...compilerOptions, strict: true, exactOptionalPropertyTypes: true });
  const checker = program.getTypeChecker();
  const found = new Set<ts.Node>();
  const seen = { input: new Set<ts.Node>(), output: new Set<ts.Node>() };
  type Side = keyof typeof seen;

  const takesUndefined = (node: ts.TypeNode | undefined): boolean => {
    const type = node && checker.getTypeFromTypeNode(node);
    return (
      type === undefined ||
      (type.flags & ts.TypeFlags.Never) !== 0 ||
      checker.isTypeAssignableTo(checker.getUndefinedType(), type)
    );
  };

  function follow(symbol: ts.Symbol | undefined, side: Side): void {
    const target = symbol && symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    for (const node of target?.declarations ?? []) if (isOwn(node.getSourceFile().fileName)) visit(node, side);
  }

  function visit(node: ts.Node, side: Side): void {
    if (seen[side].has(node) || ts.isBlock(node) || isPrivate(node)) return;
    seen[side].add(node);
    const isHandle =
      ts.isClassLike(node) || (ts.isInterfaceDeclaration(node) && node.members.some(ts.isMethodSignature));
    if (side === 'input' && isHandle) return;
    // The API passes the arguments of a callback.
    if (ts.isParameter(node)) {
      return node.type && visit(node.type, ts.isFunctionTypeNode(node.parent) ? 'output' : 'input');
    }
    if (ts.isTypeReferenceNode(node)) follow(checker.getSymbolAtLocation(node.typeName), side);
    if (ts.isExpressionWithTypeArguments(node)) follow(checker.getSymbolAtLocation(node.expression), side);
    const isOptional =
      (ts.isPropertySignature(node) || ts.isMappedTypeNode(node)) &&
      node.questionToken?.kind === ts.SyntaxKind.QuestionToken;
    if (side === 'input' && isOptional && !takesUndefined(node.type)) found.add(node);
    if (side === 'input' && ts.isTypeReferenceNode(node) && node.typeName.getText() === 'Partial') {
      for (const property of checker.getTypeFromTypeNode(node).getProperties()) {
        const [declaration] = property.declarations ?? [];
        if (declaration && ts.isPropertySignature(declaration) && !takesUndefined(declaration.type)) found.add(node);
      }
    }
    ts.forEachChild(node, (child) => visit(child, side));
  }

  for (const entry of entries) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(entry) as ts.SourceFile) as ts.Symbol;
    for (const symbol of checker.getExportsOfModule(module)) follow(symbol, 'output');
  }
  return [...found];
}

function isPrivate(node: ts.Node): boolean {
  const { name } = node as ts.NamedDeclaration;
  const tags = ts.getJSDocTags(node).map(({ tagName }) => tagName.text);
  return (name !== undefined && ts.isPrivateIdentifier(name)) || tags.includes('hidden') || tags.includes('internal');
}
