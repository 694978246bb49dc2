/**
 * Writes a type of a release as a program would have to write it: by name if the release exports it or a standard
 * library declares it, and otherwise by its structure. The text means the same with any build, apart from the exported
 * names in it.
 */

import ts from 'typescript';

/** Deeper structures are written as `any`, which also ends recursive types. */
const DEPTH_MAX = 3;

export const isOptional = (symbol) => (symbol.flags & ts.SymbolFlags.Optional) !== 0;

/** True for a member that a program can name. */
export function isPublic(member) {
  const hidden = ts.ModifierFlags.NonPublicAccessibilityModifier;
  const isHidden = member.declarations?.some((node) => ts.getCombinedModifierFlags(node) & hidden);
  return /^[a-z$]\w*$/i.test(member.name) && !isHidden;
}

export class Speller {
  #checker;
  #names;
  #folder;

  /** `names` maps each exported symbol to its name in a program. `folder` holds the declarations of the release. */
  constructor(checker, names, folder) {
    this.#checker = checker;
    this.#names = names;
    this.#folder = folder;
  }

  /** True if the release declares the symbol, and not a standard library or another package. */
  isOwn(symbol) {
    return symbol?.declarations?.[0]?.getSourceFile().fileName.startsWith(this.#folder) ?? true;
  }

  typeArgumentsOf(type) {
    if (!(type.objectFlags & ts.ObjectFlags.Reference)) return [];
    return this.#checker.getTypeArguments(type).slice(0, type.target.typeParameters?.length ?? 0);
  }

  /** Returns the overloads that have no type parameters, which are those that a program can mock. */
  plainSignaturesOf(type) {
    return type.getCallSignatures().filter((signature) => signature.typeParameters === undefined);
  }

  /** Returns the declared parameters of a signature, and the arguments that pass them on. */
  parametersOf(signature, depth = 0) {
    const parameters = signature.parameters.map((symbol, i) => {
      const node = symbol.valueDeclaration;
      const name = `${node?.dotDotDotToken ? '...' : ''}p${i}`;
      const mark = node?.questionToken || node?.initializer ? '?' : '';
      return [name, `${name}${mark}: ${this.spell(this.#checker.getTypeOfSymbol(symbol), depth)}`];
    });
    return {
      passed: parameters.map(([name]) => name).join(', '),
      declared: parameters.map(([, text]) => text).join(', '),
    };
  }

  signature(signature, depth = 0) {
    return `(${this.parametersOf(signature, depth).declared}) => ${this.spell(signature.getReturnType(), depth)}`;
  }

  spell(type, depth = 0) {
    const named = (name, types = []) =>
      types.length === 0 ? name : `${name}<${types.map((one) => this.spell(one, depth)).join(', ')}>`;
    if (this.#names.has(type.aliasSymbol)) return named(this.#names.get(type.aliasSymbol), type.aliasTypeArguments);
    if (this.#names.has(type.symbol)) return named(this.#names.get(type.symbol), this.typeArgumentsOf(type));
    if (type.flags & ts.TypeFlags.Object && !this.isOwn(type.symbol) && type.objectFlags & ts.ObjectFlags.Reference) {
      return named(type.symbol.name, this.typeArgumentsOf(type));
    }
    return this.structure(type, depth);
  }

  /** Like `spell`, but ignores the name of the type itself. */
  structure(type, depth = 0) {
    const checker = this.#checker;
    const list = (types, separator) => types.map((one) => `(${this.spell(one, depth)})`).join(separator);
    if (type.isUnionOrIntersection()) {
      return list((type.origin ?? type).types ?? type.types, (type.origin ?? type).isIntersection() ? ' & ' : ' | ');
    }
    if (type.flags & ts.TypeFlags.Instantiable) return 'any';
    if (!(type.flags & ts.TypeFlags.Object)) return checker.typeToString(type);
    if (checker.isTupleType(type)) {
      return `${type.target.readonly ? 'readonly ' : ''}[${list(this.typeArgumentsOf(type), ', ')}]`;
    }
    if (!this.isOwn(type.symbol) && type.isClassOrInterface()) return type.symbol.name;
    // A program cannot write out a class, which may have private members.
    if (depth === DEPTH_MAX || type.symbol?.flags & ts.SymbolFlags.Class) return 'any';
    if (type.getCallSignatures().length > 0) {
      const last = this.plainSignaturesOf(type).at(-1);
      return last === undefined ? 'any' : this.signature(last, depth + 1);
    }
    const members = type
      .getProperties()
      .filter(isPublic)
      .map((member) => this.member(member, depth + 1));
    const indexes = checker
      .getIndexInfosOfType(type)
      .map((info) => `[key: ${this.spell(info.keyType)}]: ${this.spell(info.type, depth + 1)}`);
    return `{ ${[...members, ...indexes].join('; ')} }`;
  }

  member(member, depth = 0) {
    return `${member.name}${isOptional(member) ? '?' : ''}: ${this.spell(this.#checker.getTypeOfSymbol(member), depth)}`;
  }
}
