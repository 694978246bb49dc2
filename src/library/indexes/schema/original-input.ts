/**
 * Estimates the input from which a transform has made a stored value. The estimate only serves to test a schema, and is
 * never stored.
 */

/**
 * `second` is the transform's output for `stored`, and `third` its output for `second`, if there is one. The estimate
 * is right for a factor, an offset, a prefix and a suffix. Returns undefined if there is no estimate, as for a hash.
 */
export function originalInput(stored: unknown, second: unknown, third: unknown): unknown {
  if (typeof stored === 'number' && typeof second === 'number') {
    const step = second - stored;
    const factor = typeof third === 'number' ? (third - second) / step : second / stored;
    // The rounding removes the error of the division, so that an integer stays one.
    const input = Number((stored - step / factor).toPrecision(13));
    return Number.isFinite(input) ? input : undefined;
  }
  if (typeof stored !== 'string' || typeof second !== 'string') return undefined;
  const start = second.indexOf(stored);
  if (start < 0) return undefined;
  const [prefix, suffix] = [second.slice(0, start), second.slice(start + stored.length)];
  const input = stored.slice(start, stored.length - suffix.length);
  return prefix + input + suffix === stored ? input : undefined;
}
