/** The data commands with collections, encodings, CSV and Redis keys, on a workdir and on a cluster. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { open } from '../../../src/index.js';
import { connect } from '../../../src/library/client/index.js';
import { shellHome } from '../support/in-shell.js';
import { exchange, RedisProcess } from '../support/redis-process.js';
import { startSmallCluster } from '../support/small-cluster.js';

const { home, run } = shellHome();
const { address } = await startSmallCluster();
const ENCODINGS = { keyEncoding: 'ordered', valueEncoding: 'msgpack' } as const;
const ORDERS = '--collection orders --key-encoding ordered --value-encoding msgpack';
const PLACED = '{"placed":{"$date":"1970-01-01T00:00:00.005Z"}}';

describe.each([
  ['a workdir', join(home, 'db'), '--workdir db'],
  ['a cluster', { cluster: address }, `--cluster ${address}`],
])('on %s', (_, place, target) => {
  it('the commands and the library read what the other has written', async () => {
    writeFileSync(join(home, 'orders.csv'), '\uFEFFuser;n\r\n007;2\r\n007;10\r\n;\r\n');
    const { stdout, stderr } = await run(`set -e; O='${target} ${ORDERS} --quiet'
      nokv import $O --key-column user --key-column n --column-type n=number orders.csv >/dev/null
      nokv put $O '["ada",7]' '${PLACED}'
      nokv shell $O -e 'put "7" text' -e begin -e 'put 7 [1]' -e 'del ["007",2]' -e commit -e 'get "7" 7'
      nokv get $O '["ada",7]' --json
      nokv del $O --prefix '"7"' --yes
      nokv scan $O`);
    expect(stderr).toBe('');
    expect(stdout.split('\n')).toEqual([
      '"7"\t"text"',
      '7\t[1]',
      `{"ok":true,"schema":2,"data":{"key":["ada",7],"value":${PLACED},"expires_at":null}}`,
      '7\t[1]',
      '["007",10]\t{"user":"007","n":10}',
      `["ada",7]\t${PLACED}`,
      '',
    ]);
    const db = typeof place === 'string' ? await open(place, ENCODINGS) : await connect(address, ENCODINGS);
    const reader: { collection(name: string): { get(key: [string, number]): unknown } } = db;
    expect(await reader.collection('orders').get(['ada', 7])).toEqual({ placed: new Date(5) });
    await db.close();
  });

  it('the commands use the encodings that the import has recorded', async () => {
    const undo = typeof place === 'string' ? '' : 'nokv undo $O --prefix eve --as-of $T --yes --quiet >/dev/null';
    const { stdout } = await run(`O='${target} --collection orders'; T=${Date.now()}
      nokv put $O eve 7; nokv get ${target} ${ORDERS} eve
      ${undo || "nokv shell $O -e begin -e 'del eve' -e commit"}; nokv count $O`);
    expect(stdout).toMatch(/^7\s*3\n$/);
  });

  it('the commands list collections, and name those that they leave out', async () => {
    const { stdout, stderr } = await run(`set -e; T='${target}'
      nokv put $T --collection orders --collection old k text --value-encoding bytes --quiet
      nokv collections $T
      nokv shell $T --collection ordrs -e begin -e collections -e rollback --json
      nokv scan $T --collection ordrs
      nokv count $T --value-encoding json
      nokv export $T --value-encoding json --json --skip-collections
      NOKV_KEY_ENCODING=utf8 nokv export $T --skip-collections ${typeof place === 'string' ? '--skip-damaged' : ''}`);
    expect(stdout.split('\n')).toEqual([
      ...['orders', 'orders > old', '{"collection":["orders"]}', '{"collection":["orders","old"]}'],
      ...['{"end":true}', '0'],
      '{"end":true,"rows":0,"omitted_collections":[["orders"],["orders","old"]]}',
      '',
    ]);
    expect(stderr.match(/the collection ordrs has no rows/g)).toHaveLength(2);
    expect(stderr.match(/leaves out the collections orders, orders > old/g)).toHaveLength(3);
    expect(stderr.match(/the export leaves out/g)).toHaveLength(2);
  });

  it('Redis keys are shown by type beside a running gateway', async () => {
    const { port } = await RedisProcess.start(place);
    const members = Array.from({ length: 300 }, (_, i) => `member${i}`);
    await exchange(port, `SELECT 2\r\nHSET h a 1\r\nRPUSH l ${members.join(' ')}\r\nSET s text\r\nQUIT\r\n`);
    const { stdout, stderr } = await run(`R='${target} --redis-db 2'
      nokv scan $R; nokv export $R --prefix l; nokv shell $R -e begin -e 'get l' -e 'put s x'`);
    const list = JSON.stringify(members);
    expect(stdout).toBe(
      `h\thash\t{"a":"1"}\nl\tlist\t${list}\ns\tstring\ttext\n{"key":"l","type":"list","value":${list}}\nlist\t${list}\n`,
    );
    expect(stderr).toContain('NOKV_READ_ONLY');
    const found = await run(`R='${target} --redis-db 2 --keys-only'
      nokv scan $R --where 'a="1"'; nokv scan $R --where .=member299 --limit 1; nokv scan $R --contains TEXT`);
    expect(found).toMatchObject({ stdout: 'h\nl\ns\n', stderr: '' });
  });
});

it('an export goes back in only with its encodings', async () => {
  const { stdout, stderr } = await run(`nokv export --cluster ${address} ${ORDERS} --skip-collections -o orders.jsonl
    nokv import orders.jsonl --workdir copy --key-encoding ordered
    nokv import orders.jsonl --workdir copy --key-encoding json --value-encoding msgpack; ls -d copy
    sed 's/$/ /' orders.jsonl > saved && mv saved orders.jsonl
    nokv import orders.jsonl --workdir copy ${ORDERS} >&2
    nokv export --workdir copy ${ORDERS} --skip-damaged`);
  expect(stderr).toContain('it was exported with --value-encoding msgpack');
  expect(stderr).toContain('it was exported with --key-encoding ordered');
  expect(stdout).toBe(
    `{"key":7,"value":[1]}\n{"key":["007",10],"value":{"user":"007","n":10}}\n{"key":["ada",7],"value":${PLACED}}\n`,
  );
});

it('an export that is named like CSV is read with --format jsonl, and checked if it is empty', async () => {
  writeFileSync(join(home, 'rows.csv'), '# a comment\n{"key":"a","value":"1"}\n');
  writeFileSync(join(home, 'emptied.csv'), '');
  writeFileSync(join(home, 'emptied.csv.checksum'), '{"format":1,"rows":1,"sha256":"00"}');
  const { stdout, stderr } = await run(
    'nokv import rows.csv --format jsonl --workdir named --skip-bad; nokv import emptied.csv --workdir named',
  );
  expect(stdout).toMatch(/^1 row, .* 1 bad line left out\n$/);
  expect(stderr).toContain('it has 0 rows, but the export had 1');
});

it('plain JSON objects are recognized on standard input, and an import without any row fails', async () => {
  const { stdout, stderr } = await run(`
    echo '{"id": 7}' | nokv import - --key-column id --workdir objects --quiet >/dev/null; nokv get 7 --workdir objects
    echo '{"id": 7}' | nokv import - --workdir objects --skip-bad --quiet; echo " status $?"`);
  expect(stdout).toMatch(/^\{"id":7\}\s+status 2\n$/);
  expect(stderr).toContain('it has 1 bad line and no row');
});

it('watch decodes the changes of its collection', async () => {
  const db = await connect(address);
  const watch = db.watch();
  await db.put('start', '');
  const { token } = (await watch.next()).value!;
  await watch.return();
  await db.put('outside', '');
  await db.close();
  const typed = await connect(address, ENCODINGS);
  await typed.collection('orders').put(['eve'], 1n << 60n);
  await typed.collection('orders').del(['eve']);
  await typed.close();
  const { stdout } = await run(`nokv watch --cluster ${address} ${ORDERS} --after ${token} --limit 2 --json`);
  expect(
    stdout
      .trim()
      .split('\n')
      .map((line): unknown => JSON.parse(line)),
  ).toMatchObject([
    { type: 'put', key: ['eve'], value: { $bigint: '1152921504606846976' } },
    { type: 'del', key: ['eve'] },
    { end: true },
  ]);
});

it('a read-only shell does not write to a cluster', async () => {
  expect((await run(`nokv shell --cluster ${address} --read-only -e 'put a 1'`)).stderr).toContain('NOKV_READ_ONLY');
});
