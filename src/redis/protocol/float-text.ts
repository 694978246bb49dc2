/** Floating-point numbers as C and Redis print them. */

/** `%.{precision}g`; `precision` from 1 to 99. */
export function formatG(value: number, precision: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (value < 0 || Object.is(value, -0)) return `-${formatG(-value, precision)}`;
  if (value === Infinity) return 'inf';
  if (Number.isSafeInteger(value)) {
    const text = String(value);
    if (text.length <= precision) return text;
  }
  const [mantissa = '', power = ''] = exponential(value, precision).split('e');
  const digits = mantissa.replace('.', '').replace(/0+$/, '');
  const exponent = Number(power);
  if (exponent < -4 || exponent >= precision) {
    return `${withPoint(digits, 1)}e${power.slice(0, 1)}${power.slice(1).padStart(2, '0')}`;
  }
  if (exponent < 0) return `0.${'0'.repeat(-exponent - 1)}${digits}`;
  return withPoint(digits.padEnd(exponent + 1, '0'), exponent + 1);
}

/**
 * A double as Redis 7.2 and later print it: whole numbers up to 2^62 with all digits, and others with the fewest digits
 * that read back as the same double. The exponent form is used for many trailing zeros, and for a long fraction of a
 * number far from 1.
 */
export function formatShortest(value: number): string {
  if (!Number.isFinite(value) || value === 0) return formatG(value, 1);
  if (Number.isSafeInteger(value)) return String(value);
  if (value < 0) return `-${formatShortest(-value)}`;
  if (Number.isInteger(value) && value <= 2 ** 62) return value.toFixed(0);
  const [mantissa = '', power = ''] = value.toExponential().split('e');
  const digits = mantissa.replace('.', '');
  const exponent = Number(power);
  const decimals = digits.length - 1 - exponent;
  const isPlain = decimals <= 0 ? decimals > -8 : decimals < 7 || Math.abs(exponent) < 4;
  if (!isPlain) return `${mantissa}e${power}`;
  if (exponent < 0) return `0.${'0'.repeat(-exponent - 1)}${digits}`;
  return withPoint(digits.padEnd(exponent + 1, '0'), exponent + 1);
}

/** JavaScript rounds an exact half up, C rounds it to the even digit. */
function exponential(value: number, precision: number): string {
  const longer = value.toExponential(precision);
  const isHalf = /[02468]\.?5e/.test(longer) && value.toExponential(100).replace(/0+e/, 'e') === longer;
  return isHalf ? longer.replace('5e', 'e') : value.toExponential(precision - 1);
}

function withPoint(digits: string, whole: number): string {
  return digits.length > whole ? `${digits.slice(0, whole)}.${digits.slice(whole)}` : digits;
}
