/** Every command, flag and variable that was released keeps working, under its own name or as a hidden alias. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SHARED_VARIABLES } from '../../src/cli/flags/variables.js';
import { ROOT } from '../commands/support/spawn.js';

/**
 * The commands of release 880dfc0, each followed by its flags as `name[/char][=VARIABLE]`. The variable is NOKV_ plus
 * the name in capitals, unless it is spelled out; there, * stands for that name. An indented line continues the one
 * above.
 */
const RELEASED = `
backup:create workdir/w to=BACKUPS copy quick
backup:list from=BACKUPS
backup:prune from=BACKUPS keep
backup:restore from=BACKUPS to id=BACKUP_*
backup:verify from=BACKUPS id=BACKUP_*
bench:transfer workdir/w=BENCH_* rounds=BENCH_* CLUSTER overwrite=BENCH_* accounts=BENCH_* cross=BENCH_* duration=BENCH_*
    concurrency=BENCH_* seed=BENCH_* value-size=BENCH_* durability=BENCH_* options=BENCH_* csv=BENCH_* html=BENCH_* compare=BENCH_*
    fail-over=BENCH_*
bench:ycsb workdir/w=BENCH_* rounds=BENCH_* CLUSTER overwrite=BENCH_* workloads=BENCH_* mix=BENCH_* distribution=BENCH_*
    property-file=BENCH_* records=BENCH_* operations=BENCH_* warmup=BENCH_* concurrency=BENCH_* readers=BENCH_* rate=BENCH_*
    fresh=BENCH_* transactions=BENCH_* seed=BENCH_* value-size=BENCH_* value-dist=BENCH_* value-min=BENCH_* value-max=BENCH_*
    value-std=BENCH_* value-percentiles=BENCH_* value-compressibility=BENCH_* insert-order=BENCH_* theta=BENCH_*
    hot-records=BENCH_* hot-operations=BENCH_* scan-length=BENCH_* engines=BENCH_* durability=BENCH_* memtable=BENCH_*
    cache-mb=BENCH_* memtable-mb=BENCH_* value-threshold=BENCH_* options=BENCH_* csv=BENCH_* html=BENCH_* compare=BENCH_*
    fail-over=BENCH_*
check workdir/w key-format
cluster:down home yes
cluster:health home wait
cluster:logs home follow/f lines
cluster:ps home
cluster:start home
cluster:stop home grace
cluster:up home nodes/n regions split region-size key-format pd=PD_COUNT detach/d wait
compact workdir/w options
completion
config:catalog config store-id scope workdir/w
config:explain config scope store-id
config:init config nodes host port regions split region-size key-format pd=PD_COUNT
config:pd config scope id=PD_* field
config:regions config
config:stores config
config:validate config
count workdir/w CLUSTER as-of prefix from to limit key-format column-family
del workdir/w CLUSTER prefix yes/y durability options key-format column-family
doctor workdir/w CLUSTER expvar quick
export workdir/w CLUSTER as-of out/o prefix from to limit key-format column-family skip-damaged keep-doubtful
find workdir/w key-format column-family limit
get workdir/w CLUSTER as-of key-format value-format column-family
import workdir/w CLUSTER durability options among-files column-family restart skip-bad
largest workdir/w top depth prefix from to key-format column-family
manifest workdir/w
manifest:check workdir/w
manifest:dump workdir/w last key-format
metrics:dashboard
metrics:rules
migrate:expand addr region workdir/w wait poll-interval CREDENTIALS target
migrate:init workdir/w store region peer=PEER_ID cluster-id recover keep-history options
migrate:plan workdir/w full
migrate:remove-peer addr region workdir/w wait poll-interval CREDENTIALS store peer=PEER_ID target-addr
migrate:report workdir/w addr region timeout CREDENTIALS
migrate:rollback workdir/w
migrate:run workdir/w dry-run recover wait home replicas pd=PD_COUNT detach/d nodes addr let-everybody-in CREDENTIALS
migrate:status workdir/w addr region timeout CREDENTIALS
migrate:transfer-leader addr region workdir/w wait poll-interval CREDENTIALS store peer=PEER_ID target-addr
migrate:verify workdir/w CLUSTER as-of
pd config scope id=PD_* init join workdir/w addr peer cluster-id http-addr replicas dead-after balance tick-ms secret tls-cert
    tls-key tls-ca let-everybody-in
pd:operators CLUSTER
put workdir/w CLUSTER create among-files value-file ttl durability options key-format value-format column-family
raft:dump workdir/w limit
redis workdir/w among-files cluster=REDIS_* secret secret-file cluster-tls-ca=TLS_CA cluster-tls-cert=TLS_CERT
    cluster-tls-key=TLS_KEY addr=REDIS_* unix-socket=REDIS_* tls-port=REDIS_* tls-cert=REDIS_* tls-key=REDIS_* tls-ca=REDIS_*
    metrics-addr requirepass=REDIS_PASSWORD maxclients=REDIS_* protected-mode=REDIS_* timeout=REDIS_* appendfsync=REDIS_*
    slowlog-log-slower-than=REDIS_* notify-keyspace-events=REDIS_* options
redis:compat
redis:import workdir/w CLUSTER options among-files keep-existing skip-unsupported scan=SOURCE_* source-password source-tls-ca
    source-tls-cert source-tls-key
regions workdir/w CLUSTER region key key-format problem top
regions:add-peer store region wait CLUSTER addr
regions:drop-history region CLUSTER
regions:explain CLUSTER
regions:merge into CLUSTER
regions:remove-peer store region wait CLUSTER
regions:replace-peer store region wait CLUSTER with addr
regions:split key-format CLUSTER
regions:transfer-leader to region CLUSTER
repair workdir/w out/o keep-doubtful key-format
scan workdir/w CLUSTER as-of prefix from to limit key-format column-family reverse keys-only value-format
serve config scope store-id init join workdir/w addr peer cluster-id host metrics-addr redis-addr=SERVE_*
    requirepass=REDIS_PASSWORD notify-keyspace-events=REDIS_* pd region-size region-rows tick-ms secret tls-cert tls-key tls-ca
    let-everybody-in options
shell workdir/w CLUSTER exec/e read-only create history durability options key-format value-format column-family
sim seed seeds faults seconds jobs steps
space workdir/w
sst:build out/o name table-size compression sort column-family key-format
sst:dump from to limit keys-only key-format value-format column-family
sst:export workdir/w out/o name all-versions table-size prefix from to key-format column-family
sst:ingest workdir/w options among-files move verify
sst:inspect workdir/w key-format
stats workdir/w expvar no-region-metrics
stores CLUSTER
stores:drain wait undo CLUSTER
stores:remove CLUSTER
top expvar CLUSTER interval/i count/n
vlog workdir/w ratio
vlog:gc workdir/w ratio options dry-run
wal:check workdir/w
wal:dump workdir/w limit keys-only key-format value-format
watch CLUSTER after limit key-format value-format column-family
`;
const GLOBAL = 'json quiet no-color';
const CREDENTIALS = 'secret secret-file tls-ca tls-cert tls-key';

interface Flag {
  readonly name: string;
  readonly aliases?: readonly string[];
  readonly deprecateAliases?: boolean;
  readonly char?: string;
  readonly env?: string;
}

const { commands } = JSON.parse(readFileSync(join(ROOT, 'oclif.manifest.json'), 'utf8')) as {
  commands: Record<string, { flags: Record<string, Flag> } | undefined>;
};

const released = RELEASED.trim()
  .split(/\n(?! )/)
  .map((line) => {
    const expanded = line.replace(' CLUSTER', ' cluster CREDENTIALS').replace('CREDENTIALS', CREDENTIALS);
    const [id = '', ...flags] = `${expanded} ${GLOBAL}`.split(/\s+/);
    return { id, flags };
  });

it.each(released)('$id accepts its released flags and variables', ({ id, flags }) => {
  const current = Object.values(commands[id]?.flags ?? {});
  for (const text of flags) {
    const [spelling = '', variable = '*'] = text.split('=');
    const [name = '', char] = spelling.split('/');
    const env = `NOKV_${variable.replace('*', name.toUpperCase().replaceAll('-', '_'))}`;
    const matches = current.filter((flag) => [flag.name, ...(flag.aliases ?? [])].includes(name));
    // A released variable is either the flag's own, or the shared fallback of its own.
    const found = matches.map((flag) => ({
      char: char && flag.char,
      env: SHARED_VARIABLES[env]?.includes(flag.env ?? '') === true ? env : flag.env,
      warns: flag.deprecateAliases === true,
    }));
    expect(found, `--${name}`).toEqual([{ char, env, warns: false }]);
  }
});
