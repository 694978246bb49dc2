/** Copies of a value in which one field at a time is replaced by extreme values. */

export interface Variant<T> {
  /** The path of the field and its new value, for messages. */
  readonly name: string;
  /** Returns a copy of a value of the same shape, with that field replaced. */
  readonly apply: (sample: T) => T;
}

/** More items than fit on the stack as the arguments of a call. */
export const MANY = 130_000;

/** `extremesOf` returns the replacements of one field; `name` is its property name. */
export function* variantsOf<T>(
  value: T,
  extremesOf: (value: unknown, name: string) => readonly unknown[],
  path = '',
): Iterable<Variant<T>> {
  for (const extreme of extremesOf(value, path.slice(path.lastIndexOf('.') + 1))) {
    yield { name: `${path} = ${shown(extreme)}`, apply: () => extreme as T };
  }
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return;
  for (const [key, field] of Object.entries(value)) {
    for (const { name, apply } of variantsOf<unknown>(field, extremesOf, `${path}.${key}`)) {
      const replace = (sample: T): T => {
        const copy = (Array.isArray(sample) ? [...(sample as unknown[])] : { ...sample }) as Record<string, unknown>;
        copy[key] = apply(copy[key]);
        return copy as T;
      };
      yield { name, apply: replace };
    }
  }
}

function shown(value: unknown): string {
  if (value instanceof Uint8Array) return `${value.length} bytes of ${value[0]}`;
  if (Array.isArray(value)) return `${value.length} items`;
  return typeof value === 'string' ? JSON.stringify(value.slice(0, 40)) : String(value);
}
