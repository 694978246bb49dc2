/** Parses the value of a boolean environment variable. */

/** Returns undefined if the text is not one of the known words. Case and surrounding white space are ignored. */
export function parseBoolean(text: string | undefined = ''): boolean | undefined {
  if (/^(1|true|t|yes|y|on)$/i.test(text.trim())) return true;
  return /^(0|false|f|no|n|off)$/i.test(text.trim()) ? false : undefined;
}
