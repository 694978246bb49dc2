/**
 * Runs each example of the API reference with an empty `db`, and compares its output with the comments after
 * `console.log`. Embedded examples use the built package, which has real worker threads. The others use a simulated
 * cluster, whatever address they name. The example of a call that both shapes have runs on both.
 */

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { format } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import type * as nokv from '../../src/index.js';
import { connectWithEnv, endOf, hasCode } from '../../src/library/client/index.js';
import { ClusterLevel } from '../../src/library/level/index.js';
import { ROOT } from '../commands/support/spawn.js';
import { startCluster } from '../support/simulated-cluster.js';

const require = createRequire(join(ROOT, 'package.json'));
const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
const AsyncFunction = (async () => {}).constructor as new (
  ...parametersAndBody: string[]
) => (...values: unknown[]) => Promise<void>;

/** Returns the lines that the example prints. `load` resolves its imports. */
async function run(code: string, db: unknown, load: (name: string) => unknown): Promise<string[]> {
  const lines: string[] = [];
  const body = code.replaceAll(/^import (.*) from (.*);$/gm, 'const $1 = load($2);');
  const log = (...values: unknown[]): void => void lines.push(format(...values));
  await new AsyncFunction('db', 'load', 'console', body)(db, load, { log });
  return lines;
}

async function runEmbedded(code: string): Promise<string[]> {
  const directory = mkdtempSync(join(tmpdir(), 'nokv-example-'));
  const db = await (require('nokv') as typeof nokv).open(join(directory, 'db'), ENCODINGS);
  onTestFinished(async () => {
    await db.close();
    rmSync(directory, { recursive: true });
  });
  return run(code.replaceAll("'./", `'${directory}/`), db, require);
}

async function runOnCluster(code: string): Promise<string[]> {
  const cluster = await startCluster({ stores: [1] });
  const connect = (_address: string, options: object): Promise<unknown> =>
    connectWithEnv(cluster.clientEnv(), cluster.addresses, options);
  const db = await cluster.settled(connect('', ENCODINGS));
  const bytes = await cluster.connect();
  class SimulatedLevel extends ClusterLevel {
    constructor(_address: string, options: object) {
      super(bytes, options);
    }
  }
  return cluster.settled(run(code, db, () => ({ connect, endOf, hasCode, ClusterLevel: SimulatedLevel })));
}

/** If one call prints several lines, its comment separates them with commas. */
const promisedBy = (code: string): string =>
  Array.from(code.matchAll(/console\.log\(.*\); \/\/ (.*)$/gm), ([, text]) => text).join(', ');

/** The headings of the calls that a cluster has too, unless their section says otherwise. */
const SHARED_CALL = /^#+ ((Db|Transaction|Defined\w+|Index\w*|Lock|Election|Leadership)\.|hasCode|endOf)/;

/** Follows the rule of docs/reference/api.md for a cluster: it awaits every read, and iterates with `for await`. */
const awaited = (code: string): string =>
  code
    .replaceAll(/\b[\w.]+\.(get|getEntry|getMany|has|page|snapshot|scan\([^()]*\)\.take)\([^()]*\)/g, '(await $&)')
    .replaceAll(/for (?=\(.*\.scan\()/g, 'for await ')
    .replaceAll(/(?<!async )\(txn\) =>/g, 'async $&');

function examplesOf(page: string): { heading: string; shape: 'embedded' | 'cluster'; code: string }[] {
  const sections = readFileSync(join(ROOT, `docs/reference/api/${page}.md`), 'utf8').split(/^(?=#+ )/m);
  return sections.flatMap((section) => {
    const heading = section.slice(section.indexOf(' ') + 1, section.indexOf('\n'));
    const isShared = SHARED_CALL.test(section) && !section.includes('This call does not exist.');
    return Array.from(section.matchAll(/^```js\n(.*?)^```/gms)).flatMap(([, code = '']) => {
      if (/nokv\/client|ClusterLevel/.test(code)) return [{ heading, shape: 'cluster', code } as const];
      const onCluster = isShared ? [{ heading, shape: 'cluster', code: awaited(code) } as const] : [];
      return [{ heading, shape: 'embedded', code } as const, ...onCluster];
    });
  });
}

describe.each(['nokv', 'level', 'keyv'])('docs/reference/api/%s.md', (page) => {
  it.each(examplesOf(page))('has an example of $heading that prints what it says: $shape', async ({ shape, code }) => {
    const lines = await (shape === 'cluster' ? runOnCluster(code) : runEmbedded(code));
    expect(lines.join(', '), code).toBe(promisedBy(code));
  });
});
