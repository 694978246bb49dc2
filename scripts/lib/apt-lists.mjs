/** Reads Debian's package lists, which benchmarks use as real data. */

import { spawn } from 'node:child_process';
import { createReadStream, existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const LISTS = '/var/lib/apt/lists';
const HELPER = '/usr/lib/apt/apt-helper';

export const NO_LISTS = `There are no package lists of apt in ${LISTS}: this needs a Debian machine after "apt-get update".`;

/** Returns the sorted paths of the lists that apt keeps on this machine, or none if the machine has no apt. */
export function packageLists() {
  if (!existsSync(LISTS) || !existsSync(HELPER)) return [];
  const lists = readdirSync(LISTS).filter((name) => /_Packages(\.\w+)?$/.test(name));
  return lists.sort().map((name) => join(LISTS, name));
}

/** Yields the stanzas of a list. Only a compressed list needs apt, which decompresses it. */
export async function* stanzasOf(path) {
  if (!/\.(lz4|gz|xz|bz2|zst)$/.test(path)) return yield* stanzasIn(createReadStream(path));
  const child = spawn(HELPER, ['cat-file', path], { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = new Promise((resolve) => child.on('close', resolve).on('error', resolve));
  try {
    yield* stanzasIn(child.stdout);
    const status = await ended;
    if (status !== 0) throw new Error(`${HELPER} cat-file ${path} failed: ${status}`);
  } finally {
    child.kill();
  }
}

async function* stanzasIn(input) {
  let stanza = [];
  for await (const line of createInterface({ input, crlfDelay: Infinity })) {
    if (line !== '') {
      stanza.push(line);
    } else if (stanza.length > 0) {
      yield stanza.join('\n');
      stanza = [];
    }
  }
  if (stanza.length > 0) yield stanza.join('\n');
}
