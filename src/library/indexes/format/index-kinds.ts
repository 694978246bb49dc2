/** The options that change which entries a row has in an index: `ignoreCase`, `each` and `sparse`. */

import { typeError } from '../../../base/errors.js';

/** An option with its default value is absent. */
export interface IndexKind {
  /** The folded fields, in the order of the index. */
  readonly ignoreCase?: readonly string[];
  readonly each?: string;
  readonly sparse?: boolean;
}

type Unchecked = { readonly [Name in keyof IndexKind]?: unknown };
type WithFields<T> = T & { readonly fields: readonly string[] };

export const KIND_OPTIONS = ['ignoreCase', 'each', 'sparse'] as const;

/** Returns a copy of valid options in their canonical form. It is empty for an ordinary index. */
export function kindOf({ fields, ignoreCase = [], each, sparse }: WithFields<IndexKind>): IndexKind {
  const foldedFields = Object.freeze(fields.filter((field) => ignoreCase.includes(field)));
  return {
    ...(foldedFields.length > 0 && { ignoreCase: foldedFields }),
    ...(each !== undefined && { each }),
    ...(sparse === true && { sparse }),
  };
}

export const isOrdinary = (index: IndexKind): boolean => KIND_OPTIONS.every((option) => index[option] === undefined);

export const isSameKind = (a: WithFields<IndexKind>, b: WithFields<IndexKind>): boolean =>
  JSON.stringify(kindOf(a)) === JSON.stringify(kindOf(b));

/** Returns what is wrong with the options, or undefined if they are valid. */
export function faultOfKind({
  fields,
  ignoreCase = [],
  each,
  sparse = false,
}: WithFields<Unchecked>): string | undefined {
  const isField = (field: unknown): boolean => fields.includes(field as string);
  if (!Array.isArray(ignoreCase) || !Array.from(ignoreCase).every(isField)) {
    return `ignoreCase must be an array with some of its fields (${fields.join(', ')})`;
  }
  if (each !== undefined && !isField(each)) return `each must be one of its fields (${fields.join(', ')})`;
  return typeof sparse === 'boolean' ? undefined : 'sparse must be true or false';
}

/** Validates the options of a call of `index`. `what` begins the message. @throws TypeError */
export function checkedKind(
  what: string,
  fields: readonly string[],
  { ignoreCase, each, sparse }: Unchecked,
): IndexKind {
  const given = { fields, ignoreCase, each, sparse };
  const fault = faultOfKind(given);
  if (fault !== undefined) throw typeError(`${what}: ${fault}`);
  return kindOf(given as WithFields<IndexKind>);
}
