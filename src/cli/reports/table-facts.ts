/** Formats the properties of one SST file, for `sst inspect` and for the data browser. */

import { formatTime } from '../../base/text/time-text.js';
import { formatBytes } from '../../base/text/units.js';
import type { ReportedTable } from '../../engine/inspect/table-report.js';

/** Returns pairs of a label and a text. `keys` is the formatted key range of the table. */
export function tableFacts(table: ReportedTable, keys: string): [string, string][] {
  const { blocks, earliest_expiry_ms: expiry } = table;
  const facts: [string, string][] = [];
  const add = (label: string, text: string): void => void facts.push([label, text]);
  add('file number', String(table.file_number));
  add('identity', table.identity);
  add('created', formatTime(table.created_ms));
  add('size', `${formatBytes(table.bytes)} (${table.bytes} bytes)`);
  add('keys', keys);
  add('entries', `${table.entries}, of them ${table.tombstones} deletes`);
  add('range tombstones', String(table.range_tombstones));
  add('sequence numbers', `${table.min_seq} .. ${table.max_seq}`);
  add('highest version', String(table.max_version));
  if (table.is_external) add('made outside', 'yes: sequence numbers count from its ingest');
  add('keys and values', formatBytes(table.raw_bytes));
  add('stale', formatBytes(table.stale_bytes));
  add('earliest expiry', expiry === null ? '-' : formatTime(expiry));
  add(
    'blocks',
    blocks === null
      ? '-'
      : `${blocks.count}, ${formatBytes(blocks.bytes)}, restored ${formatBytes(blocks.payload_bytes)}`,
  );
  add('checksum', table.checksum ?? '-');
  for (const { fid, bytes, count } of table.value_log) {
    add('value log', `${fid}: ${count} records, ${formatBytes(bytes)}`);
  }
  for (const [name, value] of Object.entries(table.options ?? {})) {
    add('option', `${name} = ${typeof value === 'string' ? value : JSON.stringify(value)}`);
  }
  return facts;
}
