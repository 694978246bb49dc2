/**
 * A client that dies in the middle of a commit: `node dying-client.mjs BUILD ADDRESSES KEY...`.
 *
 * It writes all keys in one transaction, reports that it is ready, and commits when its parent tells it to. It kills
 * itself as soon as the primary key is committed, which is before it sends the commit of the other keys.
 */

import { once } from 'node:events';
import { createRequire } from 'node:module';
import { join } from 'node:path';

const [build, addresses, ...keys] = process.argv.slice(2);
const { connect } = createRequire(import.meta.url)(join(build, 'entry/client.cjs'));
process.on('disconnect', () => process.exit(1));

const db = await connect(addresses, { timeoutMs: 120_000 });
// After the read, the transaction has its startTs and its connections, so it can prewrite without receiving another
// reply.
const txn = db.begin();
await txn.getMany(keys);
for (const key of keys) txn.put(key, 'written');
process.send('ready');
await once(process, 'message');
await txn.commit();
process.kill(process.pid, 'SIGKILL');
