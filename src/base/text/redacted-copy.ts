/**
 * Copies diagnostic data without anything that could be a key, a value or a secret. Messages and explanations may quote
 * a key, so this module lists the texts that are kept, and drops all others. A field that is added later is therefore
 * safe by default.
 */

/** The fields whose texts come from a fixed vocabulary, or name a machine, a file of a workdir or a release. */
const KEPT_TEXTS: ReadonlySet<string> = new Set([
  ...['id', 'kind', 'code', 'severity', 'state', 'role', 'troubles', 'throttle_mode'],
  ...['address', 'host', 'file', 'version', 'runtime', 'controlPlane', 'isolation'],
]);

/**
 * Fields that hold a key. They are dropped whatever their type, because JSON may have turned the bytes into numbers.
 */
const KEY_FIELD = /^(start|end|smallest|largest)$|(^k|_k|K)ey$/;

/**
 * Returns the numbers and booleans of `value` and the texts of KEPT_TEXTS, in the same structure. `field` is the name
 * of `value`.
 */
export function redactedCopy(value: unknown, field = ''): unknown {
  if (KEY_FIELD.test(field) || ArrayBuffer.isView(value)) return undefined;
  if (typeof value === 'string') return KEPT_TEXTS.has(field) ? value : undefined;
  if (typeof value === 'number' || typeof value === 'boolean' || value === null) return value;
  if (typeof value !== 'object') return undefined;
  if (Array.isArray(value)) return value.map((item) => redactedCopy(item, field)).filter((item) => item !== undefined);
  const entries = Object.entries(value).map(([name, inner]) => [name, redactedCopy(inner, name)] as const);
  return Object.fromEntries(entries.filter(([, inner]) => inner !== undefined));
}
