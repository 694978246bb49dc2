/**
 * The properties block of a table: its TableMeta (without the file length, which the footer holds) and the
 * builder's options and size samples as JSON, so that a table can be described, and adopted, without a manifest.
 */

import { TextDecoder, TextEncoder } from 'node:util';
import { asBuffer } from '../../base/bytes/bytes.js';
import { CorruptionError } from '../../base/errors.js';
import { decodeExternalFacts, type ExternalFacts } from './external-facts.js';
import { isIdentity } from './format.js';
import { forecastOf } from './garbage-forecast.js';
import type { PlainPrefixRule } from './prefix-rules.js';
import type { TableMeta, ValueLogReference } from './table-meta.js';

/** The options that the table was built with. They are informational, except for `prefixFilters`. */
export interface TableOptionsRecord {
  readonly blockBytes: number;
  readonly restartInterval: number;
  readonly filterBitsPerKey: number;
  readonly codec: string;
  /**
   * The prefix rules of the filter (prefix-rules.ts), which readers need. Absent if the filter holds only whole keys.
   */
  readonly prefixFilters?: readonly PlainPrefixRule[];
}

export interface TableProperties {
  readonly meta: TableMeta;
  readonly options: TableOptionsRecord;
  /** Set only for an external table. */
  readonly external: ExternalFacts | undefined;
  /** The encoded size samples (size-samples.ts). Tiny tables and those of releases up to 0.9.0 have none. */
  readonly sizeSamples: string | undefined;
}

const NUMBER_FIELDS = [
  'fileNumber',
  'entries',
  'tombstones',
  'rangeTombstones',
  'minSeq',
  'maxSeq',
  'maxVersion',
  'rawBytes',
  'staleBytes',
  'earliestExpiry',
  'createdMs',
] as const;

/** The payload; owned by the caller. */
export function encodeProperties(
  meta: Omit<TableMeta, 'bytes'>,
  options: TableOptionsRecord,
  external: ExternalFacts | undefined,
  sizeSamples: string | undefined,
  saltCopyAt?: (offsetInPayload: number) => string,
): Uint8Array {
  const bounds = { lower: toHex(meta.lower), upper: toHex(meta.upper) };
  const fields = { ...meta, ...bounds, options, external, sizeSamples };
  const [json, encoder] = [JSON.stringify(fields), new TextEncoder()];
  if (saltCopyAt === undefined) return encoder.encode(json);
  // This field comes last, because a reader finds it by its distance from the end of the file
  // (encryption/salt-copy.ts).
  const start = `${json.slice(0, -1)},"saltCopy":"`;
  return encoder.encode(`${start}${saltCopyAt(encoder.encode(start).length)}"}`);
}

/** Decodes the payload of the block at `offset` of `file`, which is `bytes` long. @throws CorruptionError */
export function decodeProperties(payload: Uint8Array, bytes: number, file: string, offset: number): TableProperties {
  const bad = (): CorruptionError => new CorruptionError('table properties are malformed', { file, offset });
  let fields: Record<string, unknown>;
  try {
    fields = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(payload)) as typeof fields;
  } catch (cause) {
    throw new CorruptionError('table properties are no JSON', { file, offset }, { cause });
  }
  if (typeof fields !== 'object' || fields === null) throw bad();
  const numbers = {} as Record<(typeof NUMBER_FIELDS)[number], number>;
  for (const name of NUMBER_FIELDS) {
    const value = fields[name];
    if (!Number.isSafeInteger(value)) throw bad();
    numbers[name] = value as number;
  }
  const { identity, valueLog, options } = fields;
  if (typeof identity !== 'string' || !isIdentity(identity)) throw bad();
  if (!Array.isArray(valueLog) || !valueLog.every(isReference)) throw bad();
  const lower = fromHex(fields['lower']);
  const upper = fromHex(fields['upper']);
  if (lower === undefined || upper === undefined || typeof options !== 'object' || options === null) throw bad();
  const forecast = forecastOf(fields['forecast']);
  const saved = fields['valueLogSavedBytes'];
  if (saved !== undefined && !Number.isSafeInteger(saved)) throw bad();
  const optional = saved === undefined ? {} : { valueLogSavedBytes: saved as number };
  const described = { ...numbers, bytes, identity, lower, upper, valueLog, ...optional };
  const meta: TableMeta = forecast === undefined ? described : { ...described, forecast };
  const given = fields['external'];
  const external = given === undefined ? undefined : decodeExternalFacts(given);
  if (given !== undefined && external === undefined) throw bad();
  const sizeSamples = typeof fields['sizeSamples'] === 'string' ? fields['sizeSamples'] : undefined;
  return { meta, options: options as TableOptionsRecord, external, sizeSamples };
}

function isReference(value: unknown): value is ValueLogReference {
  const reference = value as Partial<Record<keyof ValueLogReference, unknown>> | null;
  return (
    typeof reference === 'object' &&
    reference !== null &&
    Number.isSafeInteger(reference.fileNumber) &&
    Number.isSafeInteger(reference.bytes) &&
    Number.isSafeInteger(reference.count)
  );
}

function toHex(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('hex');
}

function fromHex(text: unknown): Uint8Array | undefined {
  if (typeof text !== 'string' || text.length % 2 !== 0 || !/^[0-9a-f]*$/.test(text)) return undefined;
  return new Uint8Array(Buffer.from(text, 'hex'));
}
