/**
 * The type of a value that only the call checks. With `unknown`, a program could not read the key or value of any
 * `BatchInput`, because these are members of its union.
 */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- see above
export type Unchecked = any;
