import type { Readable } from 'node:stream';

/** Takes all buffered text from a stream. One call of `read` returns only one chunk. */
export function textIn(stream: Readable): string {
  let text = '';
  for (let chunk; (chunk = stream.read() as Buffer | null) !== null;) text += String(chunk);
  return text;
}
