/** Topology files as people and the Go system write them, and what `nokv config validate` says about them. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { newTopology } from '../../../src/cluster/config/topology-file.js';
import { parseTopology } from '../../../src/cluster/config/topology-parse.js';
import { expandWorkdir } from '../../../src/cluster/config/topology-workdir.js';
import { regionsOf, resolvePd, resolveStore, type Topology } from '../../../src/cluster/config/topology.js';
import ConfigValidate from '../../../src/commands/config/validate.js';
import { readPdConfig } from '../../../src/server/pd/pd-config.js';
import { readStoreConfig } from '../../../src/server/store/store-config.js';
import { settingsOf } from '../../../src/tools/local-cluster/file-changes.js';
import { runInProcess } from '../../commands/support/in-process.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { goForm } from './go-form.js';

const textOf = (content: string | object): string =>
  typeof content === 'string' ? content : JSON.stringify(content, null, 2);
const parse = (content: string | object): Topology => parseTopology(Buffer.from(textOf(content)), 'f');
const STORE = '{ "store_id": 1, "addr": "127.0.0.1:1" }';

function fileWith(content: string | object): string {
  const path = join(temporaryDirectory(), 'topology.json');
  writeFileSync(path, textOf(content));
  return path;
}

describe('the text of a topology', () => {
  it('must not have a number in quotes', () => {
    expect(() => parse({ stores: [{ store_id: '2', addr: 'a:1' }] })).toThrow(
      'it must be a non-negative integer, without quotes',
    );
  });

  it('may have comments and trailing commas', () => {
    const text = `// stores\r\n{ /* one */ "cluster_id": "a//b", "stores": [${STORE},], }`;
    expect(parse(text)).toEqual({ cluster_id: 'a//b', stores: [JSON.parse(STORE)] });
  });

  it.each([
    ['', 'a value is expected', 1, 1],
    [`{\n "stores": [\n  ${STORE}\n  ${STORE}]}`, 'a comma is missing', 4, 3],
    [`{\r\n 'stores': []}`, 'straight double quotes', 2, 2],
    ['{\n "store_work_dir_template": "C:\\data"}', 'write a backslash as', 2, 29],
    [`{"stores": [${STORE}],\n   "region": []}`, 'did you mean "regions"', 2, 4],
    [`{"stores": [${STORE},\n {"store_id": 2}]}`, 'stores[1]: "addr" is missing', 2, 2],
    [`{"stores": [${STORE},\n ${STORE}]}`, '1 is used twice', 2, 4],
    [`{"stores": [${STORE}],\n"stores": 7}`, 'it must be a list', 2, 1],
    [
      `{"stores": [${STORE}],\n"coordinator": { "addr": "127.0.0.1:1" }}`,
      'coordinator.addr: 127.0.0.1:1 is also used',
      2,
      18,
    ],
    [`{"stores": [${STORE}],\n"coordinator": { "addr": "a:1,b:1" }}`, 'not one or three', 2, 18],
    [`{"stores": [${STORE}], "pd": { "addr": "a:1" },\n"coordinator": { "addr": "b:1" }}`, 'only one of them', 2, 1],
    [`{"__proto__": {"stores": [${STORE}]}}`, '__proto__: there is no such field', 1, 2],
    ['\n\n[]', 'it must be an object', 3, 1],
    ['['.repeat(100_000), 'more than 100 levels', 1, 101],
  ])('case %# is refused with its position', (text, reason, line, column) => {
    expect(() => parse(text)).toThrow(reason);
    expect(() => parse(text)).toThrow(`(line ${line}, column ${column})`);
  });

  it('is refused at the first byte that is not UTF-8', () => {
    expect(() => parseTopology(Buffer.from('{\n// gr\xfcn\n}', 'latin1'), 'f')).toThrow('not UTF-8 (line 2, column 6)');
  });
});

describe('a file of the Go system', () => {
  it.each([{}, { tso: null }, { tso: { listen_addr: '0.0.0.0:9', advertise_url: 'http://a:9' } }])(
    'may have %j and no PD',
    (more) => {
      const topology = parse(goForm([1, 2, 3], more));
      expect([topology.cluster_id, topology.pd, regionsOf(topology).length]).toEqual(['nokv', undefined, 2]);
    },
  );

  it('has PD under the name coordinator, with one address or three', () => {
    const pdOf = (coordinator: object) =>
      resolvePd(parse(goForm([1], { coordinator, meta_root: { peers: [] } })), 'docker');
    expect(pdOf({ addr: 'a:5', work_dir: 'c' })).toMatchObject([{ id: 1, address: 'a:5', workdir: 'c' }]);
    expect(pdOf({ addr: 'a:5,a:6, a:7', docker_addr: 'x:5,y:5,z:5', work_dir: 'c/' })).toMatchObject([
      { id: 1, address: 'x:5', workdir: 'c-1' },
      { id: 2, address: 'y:5', workdir: 'c-2' },
      { id: 3, address: 'z:5', workdir: 'c-3' },
    ]);
  });

  it('may have the empty values and the listen addresses of Go', () => {
    const store = {
      store_id: 1,
      addr: 'a:1',
      listen_addr: ':1',
      docker_addr: '',
      docker_listen_addr: '',
    };
    const topology = parse({
      stores: [store],
      regions: [{ id: 1, peers: [{ store_id: 1 }], leader_store_id: 0 }],
    });
    expect(topology.stores.map((one) => resolveStore(topology, one, 'docker'))).toMatchObject([
      { address: 'a:1', listen: '0.0.0.0:1' },
    ]);
  });

  it('needs PD to serve several regions, and the hint says how to add one', () => {
    const file = fileWith(goForm([1]));
    expect(() => readStoreConfig(file, 1, 'host', 'w')).toThrow(
      expect.objectContaining({
        message: expect.stringContaining('regions: a cluster with several regions needs "pd", which is missing'),
        hint: expect.stringContaining('"pd": { "addr": '),
      }),
    );
    expect(readStoreConfig(file, 1, 'host', 'w', { pd: ['a:1'] }).pd).toEqual(['a:1']);
  });
});

describe('a workdir that begins with ~', () => {
  function newHome(): string {
    const home = temporaryDirectory();
    for (const name of ['HOME', 'USERPROFILE']) vi.stubEnv(name, home);
    onTestFinished(() => void vi.unstubAllEnvs());
    return home;
  }

  it('lies in the home directory', () => {
    const home = newHome();
    const file = fileWith(goForm([1], { store_work_dir_template: '~/s{id}', pd: { addr: 'a:2', work_dir: '~/pd' } }));
    expect(readStoreConfig(file, 1, 'host').workdir).toBe(join(home, 's1'));
    expect(readPdConfig(file, 1, 'host', undefined).workdir).toBe(join(home, 'pd'));
    expect(['~old/a', './~/a'].map((path) => expandWorkdir(path))).toEqual(['~old/a', './~/a']);
  });

  it('stays in a directory named ~ only if that holds the node', () => {
    const [home, base, report] = [newHome(), temporaryDirectory(), vi.fn()];
    const literal = join(base, '~', 's1');
    mkdirSync(literal, { recursive: true });
    expect(expandWorkdir('~/s1', report, base)).toBe(join(home, 's1'));
    writeFileSync(join(literal, 'MODE.json'), '');
    expect(expandWorkdir('~/s1', report, base)).toBe(literal);
    expect(report.mock.calls).toEqual([['warn', expect.stringContaining(join(home, 's1'))]]);
  });
});

describe('nokv config validate', () => {
  async function warningsOf(content: string | object): Promise<string> {
    const { status, stdout, stderr } = await runInProcess(ConfigValidate, ['--config', fileWith(content)]);
    expect([status, stdout.includes('is fine')]).toEqual([0, !stderr.includes('warning:')]);
    return stderr;
  }
  const one = { store_id: 1, addr: '127.0.0.1:1', work_dir: 'no-such-a' };
  const two = { store_id: 2, addr: '127.0.0.1:2', work_dir: 'no-such-b' };

  it('says nothing about a file that serve accepts', async () => {
    expect(await warningsOf({ stores: [one, two] })).toBe('');
  });

  it('does not call a file fine after a warning', async () => {
    const shown = async (stores: object[]): Promise<string> =>
      (await runInProcess(ConfigValidate, ['--config', fileWith({ stores })])).stdout;
    expect(await shown([one, two])).toContain('is fine');
    expect(await shown([one, { ...two, work_dir: one.work_dir }])).toMatch(/json\s+has\s+1\s+warning/);
  });

  it('has one note on the fields without effect', async () => {
    const stderr = await warningsOf(goForm([1, 2, 3], { tso: {} }));
    expect(stderr.match(/: [^:]* no effect/g)).toEqual([
      ': max_retries, tso, epoch, leader_store_id, peer_id have no effect',
    ]);
    expect(stderr).toContain('needs "pd"');
  });

  it.each([
    [`{"stores": [],\n"stores": [${JSON.stringify(one)}]}`, 'only the last value counts (line 2, column 1)'],
    [`{"stores": [\n${STORE}]}`, 'stores[0]: it has no workdir'],
    [{ stores: [one, { ...two, work_dir: './no-such-a' }] }, 'its workdir is also that of stores[0]'],
    [
      { stores: [one, { ...two, listen_addr: 'localhost:1' }] },
      'stores[1].listen_addr: its port is also used by stores[0].addr',
    ],
    [{ stores: [one, { ...two, work_dir: 'no-such-a/two' }] }, 'its workdir holds that of stores[1]'],
    [{ stores: [{ ...one, listen_addr: '0.0.0.0:1' }] }, 'needs a secret or TLS'],
    [{ stores: [{ ...one, metrics_addr: '0.0.0.0:9' }] }, 'needs TLS or --let-everybody-in'],
    [{ stores: [{ ...one, addr: '0.0.0.0:1' }] }, 'cannot connect to a wildcard'],
    [{ stores: [{ ...one, work_dir: 'a\0' }] }, 'has a NUL character'],
    [{ stores: [{ ...one, work_dir: import.meta.dirname }] }, 'holds other files'],
    [{ stores: [one], pd: { members: [{ id: 1000, addr: '127.0.0.1:3' }] } }, 'ids up to 999'],
  ])('warns in case %#, and exits with 0', async (content, warning) => {
    expect(await warningsOf(content)).toContain(warning);
  });
});

describe('the bounds of regions', () => {
  const cutAt = (...bounds: string[]): Topology =>
    parse({
      stores: [JSON.parse(STORE)],
      regions: bounds
        .slice(1)
        .map((end, i) => ({ id: i + 1, start_key: bounds[i], end_key: end, peers: [{ store_id: 1 }] })),
    });
  const boundsOf = (topology: Topology): (string | undefined)[] =>
    regionsOf(topology).flatMap(({ start, end }) =>
      [start, end].map((key) => key && Buffer.from(key).toString('latin1')),
    );

  it('may be - for an open bound, and hex: for bytes', () => {
    expect(boundsOf(cutAt('-', '-'))).toEqual([undefined, undefined]);
    expect(boundsOf(cutAt('-', 'hex:00fF', '-'))).toEqual([undefined, '\0\xff', '\0\xff', undefined]);
    for (const bad of ['hex:', 'hex:6', 'hex:user']) expect(() => cutAt('', bad, '')).toThrow('hexadecimal digits');
  });

  it('have the key - where other regions have the open bounds', () => {
    expect(boundsOf(cutAt('', '-', ''))).toEqual([undefined, '-', '-', undefined]);
  });

  it('are written so that every split key is read back', () => {
    const splitKeys = ['-', 'hex:6d'].map((key) => Buffer.from(key));
    const topology = newTopology({ nodes: 1, host: 'a', ports: [1], workdirTemplate: 's{id}', splitKeys });
    expect(boundsOf(parse(topology))).toEqual([undefined, '-', '-', 'hex:6d', 'hex:6d', undefined]);
  });

  it('do not count as changed in a local cluster that took hex: for text', () => {
    for (const bound of ['hex:6d', '\\x68ex:6d']) {
      expect(settingsOf(cutAt('', bound, ''))['end_key of region 1']).toBe('"hex:6d"');
    }
  });
});
