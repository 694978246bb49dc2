/** Reads the start of a stream, in which the layout of a CSV file is found, and then continues the stream. */

type Chunks = AsyncIterator<Uint8Array>;

/** Reads at least `bytes` bytes, or all that there are. */
export async function readAhead(chunks: Chunks, bytes: number): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for (let length = 0; length < bytes;) {
    const next = await chunks.next();
    if (next.done === true) break;
    parts.push(next.value);
    length += next.value.length;
  }
  return Buffer.concat(parts);
}

/** Yields `head`, and then the remaining chunks. */
export async function* resumed(head: Uint8Array, chunks: Chunks): AsyncGenerator<Uint8Array, void, void> {
  yield head;
  for (let next = await chunks.next(); next.done !== true; next = await chunks.next()) yield next.value;
}
