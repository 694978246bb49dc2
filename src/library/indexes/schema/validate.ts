/** Runs the Standard Schema of a handle, and turns its issues into errors. */

import { type Details, SchemaError, typeError } from '../../../base/errors.js';
import { SCHEMA_ISSUES_MAX } from '../../../base/limits.js';
import { isPromiseLike } from '../../../base/realms.js';
import { dottedPath } from '../../encoding/lost-content.js';
import type { CollectionLayout } from '../collection-keys.js';
import { keyDetail } from '../format/row-layout.js';
import type { SchemaIssue, SchemaResult, StandardSchema } from '../standard-schema.js';

/** The names and positions that lead from a row to a field. In a `Map`, a step is the key. */
export type Path = readonly unknown[];

/** @throws TypeError */
export function checkSchema(schema: unknown): void {
  const standard = (schema as Partial<StandardSchema> | null)?.['~standard'];
  if (standard?.version === 1 && typeof standard.validate === 'function') return;
  throw typeError(
    'Cannot define: schema must be a Standard Schema of version 1, such as one of zod, Valibot or ArkType',
  );
}

/**
 * An error that the schema throws reaches the caller unchanged. @throws TypeError unless the schema returns a result at
 * once
 */
export function validate(schema: StandardSchema, value: unknown): SchemaResult {
  const result: unknown = schema['~standard'].validate(value);
  if (isPromiseLike(result)) {
    result.then(undefined, () => undefined);
    throw typeError(
      'Cannot use schema: it must be synchronous, but has returned a promise. ' +
        'Run asynchronous checks before the write. zod also returns a promise if a transform or a refinement throws',
    );
  }
  if (typeof result === 'object' && result !== null) {
    const { issues } = result as { readonly issues?: unknown };
    if (Array.isArray(issues)) return { issues: Array.from(issues as SchemaIssue[]) };
    if (!issues && 'value' in result) return { value: result.value };
  }
  throw typeError('Cannot use schema: it has returned neither a value nor a list of issues');
}

export const pathOf = ({ path }: SchemaIssue): Path =>
  Array.from(path ?? [], (step) => (typeof step === 'object' ? step.key : step));

/** Returns the error of a refused write. Its message has only the first issue. An `insert` has no `key` yet. */
export function invalidRow(
  layout: CollectionLayout,
  key: unknown,
  found: readonly SchemaIssue[],
  hint = 'Correct the fields that details.issues lists',
): SchemaError {
  const issues = found
    .slice(0, SCHEMA_ISSUES_MAX)
    .map((issue) => ({ path: dottedPath(pathOf(issue)), message: issue.message }));
  const { path: field, message } = issues[0] ?? { path: '', message: 'the schema refuses it' };
  const shown = key === undefined ? '' : keyDetail(layout, layout.format.pooledKeyOf(key));
  const row = { collection: layout.name, key: shown };
  const what = field === '' ? 'the row' : `field "${field}"`;
  return new SchemaError('NOKV_INVALID', `Cannot write ${what} to collection "${row.collection}": ${message}`, {
    details: { field, issues, ...row } as unknown as Details,
    hint,
  });
}
