/**
 * The part of Standard Schema, version 1 (https://standardschema.dev), that defined collections use. This file has only
 * types.
 */

/**
 * A schema of a library such as zod, Valibot or ArkType. It accepts values of the type `Input`, and turns them into
 * `Output`.
 */
export interface StandardSchema<Input = unknown, Output = Input> {
  /** The property through which all such libraries offer their schemas. */
  readonly '~standard': {
    /** The version of the standard. */
    readonly version: 1;
    /** The name of the library. */
    readonly vendor: string;
    /** Checks a value. A write fails if the result is a promise. */
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>;
    /** Exists only for type inference. */
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

/** The output of a schema, or the reasons for which the schema has refused a value. */
export type SchemaResult<Output = unknown> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** One reason for which a schema has refused a value. */
export interface SchemaIssue {
  /** The library's description of the problem. */
  readonly message: string;
  /** The path of the field. It is empty or absent if the problem concerns the whole value. */
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The type that the schema `S` accepts. */
export type SchemaInput<S extends StandardSchema> = NonNullable<S['~standard']['types']>['input'];
/** The type that the schema `S` returns. */
export type SchemaOutput<S extends StandardSchema> = NonNullable<S['~standard']['types']>['output'];
