/**
 * Reads and writes the golden files of a release, which scripts/drivers/golden.mjs creates. They are packed into one
 * Brotli stream: a line of JSON with the `Header`, and then the content of each file.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import type { Release } from '../../../scripts/lib/releases.mjs';

export interface Golden {
  /** The wall time at which the release had written everything. */
  readonly writtenMs: number;
  /** The token of a watch of `/db`, if the release has watches. */
  readonly token: string | undefined;
  readonly clusterId: string | undefined;
  /**
   * Pairs of a path and its content. The workdir is `/db`, and its backup target is `/backups`. The cluster has the
   * workdirs `/node-1` to `/node-3` and `/pd`, and the target `/cluster-backups`.
   */
  readonly files: readonly (readonly [string, Uint8Array])[];
}

type Header = Omit<Golden, 'files'> & { readonly sizes: readonly (readonly [string, number])[] };

const urlOf = ({ version }: Release): URL => new URL(`releases/${version}.br`, import.meta.url);

export function readGolden(release: Release): Golden {
  const bytes = brotliDecompressSync(readFileSync(urlOf(release)));
  let at = bytes.indexOf('\n') + 1;
  const { sizes, ...facts } = JSON.parse(bytes.toString('utf8', 0, at)) as Header;
  return { files: sizes.map(([path, size]) => [path, bytes.subarray(at, (at += size))]), ...facts };
}

/** Returns the size of the file. */
export function writeGolden(release: Release, { files, ...facts }: Golden): number {
  const header: Header = { ...facts, sizes: files.map(([path, { length }]) => [path, length]) };
  const parts = [Buffer.from(`${JSON.stringify(header)}\n`), ...files.map(([, bytes]) => bytes)];
  // The largest window reaches from one replica to the next. A higher quality would take minutes.
  const params = {
    [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS,
    [constants.BROTLI_PARAM_QUALITY]: 9,
  };
  const packed = brotliCompressSync(Buffer.concat(parts), { params });
  writeFileSync(urlOf(release), packed);
  return packed.length;
}
