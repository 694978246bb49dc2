/**
 * Turns Debian's package lists into the file of rows that every engine loads. Each line of the file is a key, a tab and
 * a JSON value. The lines are in a pseudo-random order, so that a load is not sorted.
 */

import { createHash } from 'node:crypto';
import { closeSync, openSync, writeFileSync } from 'node:fs';
import { stanzasOf } from '../../lib/apt-lists.mjs';

/** Returns the name and the JSON text of up to `countMax` packages. */
export async function readPackages(lists, countMax) {
  const packages = [];
  for (const list of lists) {
    for await (const stanza of stanzasOf(list)) {
      const fields = fieldsOf(stanza);
      if (fields.Package === undefined) throw new Error(`${list} is not a Debian package list`);
      if (packages.push({ name: fields.Package, json: JSON.stringify(fields) }) === countMax) return packages;
    }
  }
  if (packages.length === 0) throw new Error(`There are no packages in ${lists.join(', ')}`);
  return packages;
}

/** A line that begins with white space continues the field before it. */
function fieldsOf(stanza) {
  const fields = stanza.split(/\n(?![ \t])/).map((field) => /^([^:]*):?\s*(.*)$/s.exec(field));
  return Object.fromEntries(fields.map(([, name, value]) => [name, value]));
}

/** Writes the file, and returns the number of rows and the size of their keys and values. */
export function writeRows(path, packages, packagesPerValue, copies) {
  const rows = [];
  for (let first = 0; first < packages.length; first += packagesPerValue) {
    const texts = packages.slice(first, first + packagesPerValue).map(({ json }) => json);
    const value = packagesPerValue === 1 ? texts[0] : `[${texts.join(',')}]`;
    // The number of the copy comes first, so that a block never holds two copies of a value.
    for (let copy = 0; copy < copies; copy++) {
      const key = `${copy}/${packages[first].name}/${first}`;
      rows.push({ key, value, order: createHash('sha1').update(key).digest().readUInt32BE() });
    }
  }
  rows.sort((a, b) => a.order - b.order);
  const descriptor = openSync(path, 'w');
  let dataBytes = 0;
  for (const { key, value } of rows) {
    writeFileSync(descriptor, `${key}\t${value}\n`);
    dataBytes += Buffer.byteLength(key) + Buffer.byteLength(value);
  }
  closeSync(descriptor);
  return { rows: rows.length, dataBytes };
}
