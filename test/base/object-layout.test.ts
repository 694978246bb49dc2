/** This file needs a process of its own, because V8 decides the layout of a class only once. */

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it, onTestFinished } from 'vitest';
import { MergingCursor } from '../../src/engine/iterators/merging.js';
import { VisibleCursor } from '../../src/engine/iterators/visible.js';
import { MemtableCursor } from '../../src/engine/memtable/memtable-cursor.js';
import { Scan } from '../../src/engine/read/scan.js';
import { TurningCursor } from '../../src/engine/read/turning-cursor.js';
import { FlatCursor } from '../../src/engine/tree/flat-cursor.js';
import { TxnCursor } from '../../src/engine/txn/txn-cursor.js';
import { ClusterScan } from '../../src/library/client/cluster-scan.js';
import { CallContext } from '../../src/library/client/routing/call-context.js';
import { PendingCall } from '../../src/library/client/routing/pending-call.js';
import { ClusterTransaction } from '../../src/library/client/txn/transaction.js';
import { Contention } from '../../src/library/client/write/contention.js';
import { OrderedWrite } from '../../src/library/client/write/ordered-write.js';
import { openDb } from '../../src/library/embedded/open.js';
import { newEnv } from '../library/embedded/fixture.js';
import { wrapMethod } from '../support/patch.js';

setFlagsFromString('--expose-gc');
setFlagsFromString('--allow-natives-syntax');
const collect = runInNewContext('gc') as () => void;
const isFast = runInNewContext('(object) => %HasFastProperties(object)') as (object: object) => boolean;

it('scans and transactions keep a fast layout if a full collection follows each of the first ones', async () => {
  await using db = await openDb(newEnv(), '/db');
  await db.put('a', 'b');
  const layouts: Record<string, boolean> = {};
  const note = (object: object): void => void (layouts[object.constructor.name] = isFast(object));
  const types = [FlatCursor, MergingCursor, VisibleCursor, MemtableCursor, TurningCursor, TxnCursor];
  for (const { prototype } of [Scan, ...types]) {
    onTestFinished(
      wrapMethod(prototype as { close(): void }, 'close', function (original) {
        note(this);
        original.call(this);
      }),
    );
  }
  const read = (): void => {
    db.scan().close();
    using iterator = db.iterator();
    iterator.last();
    using transaction = db.engine.begin();
    transaction.put('c', 'd');
    transaction.scan({ reverse: true }).close();
    note(transaction);
    note(transaction.writes);
  };
  for (let i = 0; i < 8; i++) {
    read();
    collect();
  }
  const names = [Scan, ...types].map(({ name }) => name).concat('ByteTransaction', 'WriteSet');
  expect(layouts).toEqual(Object.fromEntries(names.map((name) => [name, true])));
});

it('the calls of a client keep a fast layout if a full collection follows each of the first ones', () => {
  const env = newEnv();
  const unused = {} as never;
  const call = { kind: 'write', conditions: [], operations: [] } as const;
  const slowClasses = (): string[] => {
    const context = CallContext.begin(env, 'put', 1000);
    const objects = [
      context,
      new OrderedWrite(context, call, 0, unused),
      new PendingCall(unused, { context, call, bytes: 0, regionId: 1 }, unused, unused),
      new Contention(unused, 0),
      new ClusterTransaction(unused, { timeoutMs: 0 } as never),
      new ClusterScan(unused, unused),
    ];
    return objects.filter((object) => !isFast(object)).map(({ constructor }) => constructor.name);
  };
  for (let i = 0; i < 8; i++) {
    slowClasses();
    collect();
  }
  expect(slowClasses()).toEqual([]);
});
