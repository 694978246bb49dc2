/**
 * The exact bytes of the small files. Released builds read them, so a change of an expected value here is a change of a
 * format.
 */

import { expect, it } from 'vitest';
import { decodeClusterRecord, encodeClusterRecord } from '../../../src/backup/cluster-backup.js';
import { decodeRecord, encodeMarker, encodeRecord } from '../../../src/backup/format.js';
import { encodeChain } from '../../../src/backup/log/chain.js';
import { encodeChunk } from '../../../src/backup/log/chunk.js';
import { crc32Of } from '../../../src/base/bytes/crc32.js';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { decodeIndex, encodeIndex } from '../../../src/engine/changes/index-file.js';
import { storeRetentionSteps } from '../../../src/engine/changes/retention-file.js';
import { readMode, writeMode } from '../../../src/engine/files/mode-file.js';
import { encodeCurrent } from '../../../src/engine/manifest/current.js';
import { decodeEdit } from '../../../src/engine/manifest/version-edit.js';
import { writeProgress } from '../../../src/tools/migrate/progress-file.js';
import { diskOf } from './golden-disk.js';

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

it('CURRENT and the index of the change history', () => {
  expect(textOf(encodeCurrent(1))).toBe('MANIFEST-000001 5a055f23\n');
  const log = { log: 4, bytes: 128, chain: 7, valueBytes: 0, keptMs: 9, minValueLog: Infinity };
  const index = { next: 5, isWatched: true, watchedMs: 8, logs: [log], ingests: [] };
  const text =
    '{"version":1,"next":5,"isWatched":true,"watchedMs":8,' +
    '"logs":[{"log":4,"bytes":128,"chain":7,"valueBytes":0,"keptMs":9}],"ingests":[]} e1f37223\n';
  expect(encodeIndex(index)).toBe(text);
  expect(decodeIndex(Buffer.from(text))).toEqual(index);
  expect(decodeIndex(Buffer.from(text.replace('128', '129')))).toBeUndefined();
});

it('the mode, progress and retention files', () => {
  const env = diskOf('version-4');
  const { fs } = env;
  const mode = { mode: 'seeded', clusterId: 'é', storeId: 1, regionId: 2, peerId: 3 };
  writeMode(fs, '/db', mode);
  writeProgress(env, '/db', { stage: 'rolled-back', store_id: 1 });
  runBlocking(storeRetentionSteps(fs, '/db', { changeHistoryMs: 5, changeHistoryBytes: 6 }));
  expect(textOf(fs.readFile('/db/MODE.json'))).toBe(
    '{"mode":"seeded","cluster_id":"é","store_id":1,"region_id":2,"peer_id":3}\n',
  );
  expect(readMode(fs, '/db')).toEqual(mode);
  expect(textOf(fs.readFile('/db/MIGRATION_PROGRESS.json'))).toBe(
    '{"stage":"rolled-back","store_id":1,"updated_at":"2024-01-01T00:00:00.000Z"}\n',
  );
  expect(textOf(fs.readFile('/db/changes/retention.json'))).toBe('{"changeHistoryMs":5,"changeHistoryBytes":6}\n');
});

it('the marker of a backup target, and the record of a workdir', () => {
  const { fs } = diskOf('backups-1');
  expect(textOf(encodeMarker())).toBe(textOf(fs.readFile('/backups/NOKV-BACKUPS')));
  const bytes = fs.readFile('/backups/000002.backup');
  const { version: _, ...head } = decodeRecord(bytes, 'record');
  const line = Buffer.from(textOf(bytes).split('\n')[1]!);
  const edit = decodeEdit(line, 0, line.length, 'record', 0);
  // The golden record has version 1, which differs from version 3 only in that number.
  const lines = textOf(bytes).slice(0, -9).replace('{"version":1,', '{"version":3,');
  const sum = crc32Of(Buffer.from(lines)).toString(16).padStart(8, '0');
  expect(textOf(encodeRecord(head, edit))).toBe(`${lines}${sum}\n`);
});

const CLUSTER_LINES =
  '{"version":2,"id":3,"createdMs":4,"timestamp":5,"clusterId":"é","identity":6,"rows":2,"digest":"00000000000000ab",' +
  '"ranges":[[null,"bQ=="],["bQ==",null]]}\n' +
  '{"name":"tables/0a/000001.sst","family":16,"first":"YQ==","last":"Yg==","bytes":7,"crc32":8,"rows":2,' +
  '"digest":"00000000000000ab","earliestExpiry":0}\n';

function decodeLines(lines: string): ReturnType<typeof decodeClusterRecord> {
  const sum = crc32Of(Buffer.from(lines)).toString(16).padStart(8, '0');
  return decodeClusterRecord(Buffer.from(`${lines}${sum}\n`), 'record');
}

it('the record of a cluster, which may have unknown fields', () => {
  const record = decodeLines(CLUSTER_LINES);
  expect(textOf(encodeClusterRecord(record))).toBe(`${CLUSTER_LINES}769b374e\n`);
  expect(decodeLines(CLUSTER_LINES.replaceAll('"rows"', '"later":1,"rows"'))).toEqual(record);
});

it.each([
  ['"id":3', '"id":-3', 'backup lacks the field id'],
  ['"bytes":7,', '', 'backup lacks the field bytes'],
  ['"clusterId":"é"', '"clusterId":1', 'backup lacks the field clusterId'],
  ['tables/0a', '../0a', 'backup lacks the field name'],
  ['000ab', '000AB', 'backup lacks the field digest'],
  ['[null,"bQ=="]', '[null]', 'backup lacks the field ranges'],
  ['[null,"bQ=="]', '1', 'backup lacks the field ranges'],
  ['}\n{', '}\n[]\n{', 'backup lacks the field name'],
  ['}\n{', '\n{', 'not JSON'],
])('refuses the record of a cluster in which %j is %j', (from, to, what) => {
  expect(() => decodeLines(CLUSTER_LINES.replace(from, to))).toThrow(
    expect.objectContaining({
      code: 'NOKV_CORRUPTION',
      message: `Cannot read record at offset 0: ${what}`,
    }),
  );
});

it('the source and a chunk of a change log', () => {
  expect(textOf(encodeChain({ kind: 'database', id: 'a', name: '/db' }))).toBe(
    '{"version":1,"kind":"database","id":"a","name":"/db"}\n',
  );
  const header = { chain: 'c', number: 1, previous: 2, run: '0', lastMs: 3 };
  const { bytes, info } = encodeChunk({ ...header, point: undefined, unknown: undefined }, Uint8Array.of(1, 3, 4));
  expect(Buffer.from(bytes).toString('latin1')).toBe(
    '{"version":1,"chain":"c","number":1,"previous":2,"run":"0","lastMs":3}\n\x01\x03\x04\xd6\x2a\xfb\x08',
  );
  expect(info.name).toMatch(/\/0000000001-00000002-08fb2ad6\.chunk$/);
});
