/**
 * Measures one engine on a file of rows (data-set.mjs), and prints the rows per second of each step as one line of
 * JSON.
 * rivals/ycsb/rows.go takes the same steps in Pebble. Arguments: ENGINE DIRECTORY FILE CACHE_MIB VALUES.
 * VALUES is `bytes`, or `decoded` for objects that the engine's own JSON encoding converts.
 */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

const MIB = 1024 * 1024;
const CLIENTS = 16;
const WRITE_BUFFER_BYTES = 64 * MIB;
/**
 * Get number i reads row (i * GET_STRIDE) mod rows. The stride is a prime above any row count, so each row is read
 * once.
 */
const GET_STRIDE = 100_000_007;
const BORROWED = { reuse: true };

const [engineName, directory, file, cacheMib, values] = process.argv.slice(2);
const cacheBytes = Number(cacheMib) * MIB;
const isDecoded = values === 'decoded';

/**
 * Returns a number that depends on the content of a value: the length of its bytes, of a document, or of a package's
 * name.
 */
const sizeOf = (value) => value.length ?? value.Package.length;

/** Each function opens the database. `scan` returns the total size of all values. */
const ENGINES = {
  async nokv() {
    const { open } = await import('../../../dist/index.js');
    const db = await open(directory, {
      durability: 'os',
      cacheBytes,
      memtableBytes: WRITE_BUFFER_BYTES,
      ...(isDecoded && { keyEncoding: 'utf8', valueEncoding: 'json' }),
    });
    return {
      put: (key, value) => db.put(key, value),
      compact: () => db.compact(),
      get: (key, reuse) => (reuse ? db.get(key, BORROWED) : db.get(key)),
      scan(reuse) {
        let bytes = 0;
        for (const { value } of db.scan({ reuse })) bytes += sizeOf(value);
        return bytes;
      },
      close: () => db.close(),
    };
  },
  /** classic-level has no borrowed reads, so it does the same work in both modes. */
  async 'classic-level'() {
    const { ClassicLevel } = await import('classic-level');
    const options = { cacheSize: cacheBytes, writeBufferSize: WRITE_BUFFER_BYTES };
    const db = new ClassicLevel(directory, {
      ...options,
      valueEncoding: isDecoded ? 'json' : 'buffer',
    });
    await db.open();
    return {
      put: (key, value) => db.put(key, value),
      compact: () => db.compactRange('\x00', '\x7f'),
      get: (key) => db.getSync(key),
      async scan() {
        const iterator = db.iterator({ highWaterMarkBytes: MIB });
        let bytes = 0;
        for (let rows; (rows = await iterator.nextv(1000)).length > 0;) {
          for (const [, value] of rows) bytes += sizeOf(value);
        }
        await iterator.close();
        return bytes;
      },
      close: () => db.close(),
    };
  },
  /** LMDB has no cache of its own and no compaction, and by default no compression. */
  async lmdb() {
    const { open } = await import('lmdb');
    const db = open({
      path: directory,
      noSubdir: false,
      encoding: 'json',
      noSync: true,
      overlappingSync: false,
    });
    return {
      put: (key, value) => db.put(key, value),
      compact: () => db.committed,
      get: (key) => db.get(key),
      scan() {
        let bytes = 0;
        for (const { value } of db.getRange()) bytes += sizeOf(value);
        return bytes;
      },
      close: () => db.close(),
    };
  },
};

function readRows() {
  const bytes = readFileSync(file);
  const rows = [];
  for (let at = 0; at < bytes.length;) {
    const [tab, end] = [bytes.indexOf('\t', at), bytes.indexOf('\n', at)];
    const value = bytes.subarray(tab + 1, end);
    rows.push({
      key: bytes.toString('utf8', at, tab),
      value: isDecoded ? JSON.parse(value) : value,
    });
    at = end + 1;
  }
  return rows;
}

function fileBytes(path) {
  const stat = statSync(path);
  if (!stat.isDirectory()) return stat.size;
  return readdirSync(path).reduce((sum, name) => sum + fileBytes(join(path, name)), 0);
}

const rows = readRows();
const valueBytes = rows.reduce((sum, { value }) => sum + sizeOf(value), 0);
const rateSince = (startMs) => (rows.length * 1000) / (performance.now() - startMs);

async function load() {
  const db = await ENGINES[engineName]();
  const startMs = performance.now();
  const client = async (first) => {
    for (let i = first; i < rows.length; i += CLIENTS) await db.put(rows[i].key, rows[i].value);
  };
  await Promise.all(Array.from({ length: CLIENTS }, (_, first) => client(first)));
  const loaded = rateSince(startMs);
  await db.compact();
  const compacted = rateSince(startMs);
  await db.close();
  return { load: loaded, compacted, disk_bytes: fileBytes(directory) };
}

/** The loop yields now and then, as a server does, so that the engine receives the results of its background work. */
async function getAll(db, reuse) {
  let bytes = 0;
  for (let i = 0; i < rows.length; i++) {
    bytes += sizeOf(db.get(rows[(i * GET_STRIDE) % rows.length].key, reuse));
    if (i % 1024 === 1023) await new Promise(setImmediate);
  }
  return bytes;
}

/** Times a read of all rows in a newly opened database, so that no step finds the cache filled by another. */
async function timeReads(readAll) {
  const db = await ENGINES[engineName]();
  const startMs = performance.now();
  const bytes = await readAll(db);
  const rate = rateSince(startMs);
  await db.close();
  if (bytes !== valueBytes) throw new Error(`${engineName} read ${bytes} of ${valueBytes} bytes`);
  return rate;
}

const result = await load();
// The written objects would otherwise lengthen every garbage collection during the reads.
if (isDecoded) for (const row of rows) row.value = undefined;
for (const mode of isDecoded ? ['owned'] : ['owned', 'borrowed']) {
  result[`get_${mode}`] = await timeReads((db) => getAll(db, mode === 'borrowed'));
  result[`scan_${mode}`] = await timeReads((db) => db.scan(mode === 'borrowed'));
}
console.log(JSON.stringify(result));
