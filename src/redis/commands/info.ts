/** INFO: metrics in sections. Fields have their Redis names, and those that only NoKV has start with nokv_. */

import type { KeyCounts } from '../backend.js';
import type { CommandCaller, Client, Server, SessionCommand } from '../client.js';
import { hostAndPort } from '../group/sentinel.js';
import { keyCountsOf } from '../keyspace/key-counts.js';
import { type Reply, VerbatimText } from '../protocol/reply.js';
import { REDIS_VERSION } from './connection.js';
import { reportedMaster } from './sentinel.js';
import { sessionCommand } from './session-command.js';

type Fields = readonly (readonly [name: string, value: string | number])[];

const SECONDS_PER_DAY = 86_400;

function server({ facts, runId, startedMs, clock }: Server, { handshake }: CommandCaller): Fields {
  const seconds = Math.max(0, Math.floor((clock.nowMs() - startedMs) / 1000));
  return [
    ['redis_version', REDIS_VERSION],
    ['redis_git_sha1', '00000000'],
    ['redis_mode', handshake?.mode ?? 'standalone'],
    ['nokv_version', facts.nokvVersion],
    ['os', facts.os],
    ['arch_bits', 64],
    ['multiplexing_api', 'libuv'],
    ['nodejs_version', facts.nodeVersion],
    ['process_id', facts.pid],
    ['run_id', runId],
    ['tcp_port', facts.port],
    ['server_time_usec', clock.nowMs() * 1000],
    ['uptime_in_seconds', seconds],
    ['uptime_in_days', Math.floor(seconds / SECONDS_PER_DAY)],
    ['hz', 10],
    ['executable', 'nokv redis'],
    ['config_file', ''],
  ];
}

function clients({ clients: all, config, tracking, blocked: waits }: Server): Fields {
  let input = 0;
  let output = 0;
  let [blocked, subscribers, watching] = [0, 0, 0];
  for (const { inputBytes, outputBytes, isBlocked, subscriptions, transaction } of all.values()) {
    if (isBlocked) blocked++;
    if (subscriptions !== undefined) subscribers++;
    if (transaction.watched.size > 0) watching++;
    input = Math.max(input, inputBytes);
    output = Math.max(output, outputBytes);
  }
  const awaited = waits.awaitedKeys();
  return [
    ['connected_clients', all.size],
    ['cluster_connections', 0],
    ['maxclients', config.clientsMax],
    ['client_recent_max_input_buffer', input],
    ['client_recent_max_output_buffer', output],
    ['blocked_clients', blocked],
    ['tracking_clients', tracking.trackers.size],
    ['pubsub_clients', subscribers],
    ['watching_clients', watching],
    ['total_blocking_keys', awaited.length],
    ['total_blocking_keys_on_nokey', awaited.filter(({ needingKey }) => needingKey > 0).length],
  ];
}

function memory({ facts, scripts, config, sizeLimit }: Server): Fields {
  const { rss, heapUsed, heapTotal } = facts.process();
  const { bytesMax, policy } = config.cache;
  // Monitoring tools divide used_memory by maxmemory, so with a limit it has to be what the limit applies to.
  const used = sizeLimit?.usedBytes ?? rss;
  const dataset: Fields = [
    ['used_memory_dataset', used],
    ['nokv_dataset_measuring', Number(sizeLimit?.isMeasuring)],
  ];
  return [
    ['used_memory', used],
    ['used_memory_human', human(used)],
    ['used_memory_rss', rss],
    ['used_memory_rss_human', human(rss)],
    ['used_memory_peak', rss],
    ...(sizeLimit === undefined ? [] : dataset),
    ['used_memory_lua', scripts?.luaBytes ?? 0],
    ['used_memory_vm_functions', scripts?.functionBytes ?? 0],
    ['used_memory_scripts', scripts?.sourceBytes ?? 0],
    ['number_of_cached_scripts', scripts?.count ?? 0],
    ['nokv_heap_used', heapUsed],
    ['nokv_heap_total', heapTotal],
    ['maxmemory', bytesMax],
    ['maxmemory_human', bytesMax === 0 ? '0B' : human(bytesMax)],
    ['maxmemory_policy', policy],
    ['mem_allocator', 'v8'],
  ];
}

function human(bytes: number): string {
  return `${(bytes / (1024 * 1024)).toFixed(2)}M`;
}

function persistence({ backend, config, lastSaveMs, facts }: Server): Fields {
  return [
    ['loading', 0],
    ['async_loading', 0],
    ['rdb_changes_since_last_save', 0],
    ['rdb_bgsave_in_progress', 0],
    ['rdb_last_save_time', Math.floor(lastSaveMs / 1000)],
    ['rdb_last_bgsave_status', 'ok'],
    ['aof_enabled', 1],
    ['aof_rewrite_in_progress', 0],
    ['aof_rewrite_scheduled', 0],
    ['aof_last_bgrewrite_status', 'ok'],
    ['aof_last_write_status', backend.hasFailed === true ? 'err' : 'ok'],
    ['nokv_appendfsync', config.appendFsync],
    ['nokv_workdir', facts.workdir],
    ...[...facts.store()].map(([name, value]) => [`nokv_${name}`, value] as const),
  ];
}

function stats({ backend, broker, counters, slowlog, tracking }: Server): Fields {
  return [
    ['total_connections_received', counters.connectionsAccepted],
    ['total_commands_processed', counters.commands],
    ['instantaneous_ops_per_sec', counters.commandsPerSecond],
    ['total_net_input_bytes', counters.bytesIn],
    ['total_net_output_bytes', counters.bytesOut],
    ['rejected_connections', counters.connectionsRefused],
    ['expired_keys', backend.expiredKeys ?? 0],
    ['evicted_keys', counters.evictedKeys],
    ['keyspace_hits', backend.lookups?.hits ?? 0],
    ['keyspace_misses', backend.lookups?.misses ?? 0],
    ['pubsub_channels', broker.channels.topics('channel').size],
    ['pubsub_patterns', broker.channels.topics('pattern').size],
    ['pubsubshard_channels', broker.channels.topics('shard').size],
    ['tracking_total_keys', tracking.keys.size],
    ['tracking_total_items', tracking.keys.items],
    ['tracking_total_prefixes', tracking.prefixCount],
    ['total_error_replies', counters.errors],
    ['acl_access_denied_auth', counters.authFailures],
    ['acl_access_denied_cmd', counters.denials.command],
    ['acl_access_denied_key', counters.denials.key],
    ['acl_access_denied_channel', counters.denials.channel],
    ['nokv_slow_commands', counters.slowCommands],
    ['nokv_slowlog_length', slowlog.length],
  ];
}

/** Sentinel clients check that a gateway has the role under which it was named to them. */
function role(caller: CommandCaller): Fields {
  const master = reportedMaster(caller);
  if (master === undefined) return [['role', 'master']];
  const [host, port] = hostAndPort(master);
  return [
    ['role', 'slave'],
    ['master_host', host],
    ['master_port', port],
    ['master_link_status', 'up'],
    ['master_last_io_seconds_ago', 0],
    ['master_sync_in_progress', 0],
    ['slave_repl_offset', 0],
    ['slave_priority', 100],
    ['slave_read_only', 0],
  ];
}

function replication(server: Server, caller: CommandCaller): Fields {
  return [
    ...role(caller),
    ['connected_slaves', 0],
    ['master_failover_state', 'no-failover'],
    ['master_replid', server.runId],
    ['master_repl_offset', 0],
    ['second_repl_offset', -1],
    ['repl_backlog_active', 0],
  ];
}

function cpu({ facts }: Server): Fields {
  const { userSeconds, systemSeconds } = facts.process();
  return [
    ['used_cpu_sys', systemSeconds.toFixed(6)],
    ['used_cpu_user', userSeconds.toFixed(6)],
  ];
}

function commandStats({ table }: Server): Fields {
  return table.entries
    .filter(({ calls, rejected }) => calls + rejected > 0)
    .map(({ name, calls, failed, rejected, latency }) => {
      const usec = Math.round(1000 * latency.totalMs);
      const each = calls === 0 ? 0 : usec / calls;
      const text =
        `calls=${calls},usec=${usec},usec_per_call=${each.toFixed(2)},` +
        `rejected_calls=${rejected},failed_calls=${failed}`;
      return [`cmdstat_${name}`, text] as const;
    });
}

function errorStats({ counters }: Server): Fields {
  return [...counters.errorsByCode].map(([code, count]) => [`errorstat_${code}`, `count=${count}`]);
}

/** The sections in output order. The keyspace section is added last, because it needs the backend. */
const SECTIONS: Readonly<Record<string, (server: Server, caller: CommandCaller) => Fields>> = {
  Server: server,
  Clients: clients,
  Memory: memory,
  Persistence: persistence,
  Stats: stats,
  Replication: replication,
  CPU: cpu,
  Modules: () => [],
  Commandstats: commandStats,
  Errorstats: errorStats,
  Cluster: () => [['cluster_enabled', 0]],
};
const ONLY_WHEN_ASKED = ['Commandstats'];
const KEYSPACE = 'Keyspace';

/** The sections that need no store, and whether the keyspace is asked for, too. */
function sectionsOf(client: CommandCaller, args: readonly Buffer[]): [text: string, hasKeyspace: boolean] {
  const asked = new Set(args.slice(1).map((arg) => arg.toString('latin1', 0, 32).toLowerCase()));
  const isAll = asked.has('all') || asked.has('everything');
  const isDefault = asked.size === 0 || asked.has('default');
  const has = (name: string): boolean =>
    isAll || asked.has(name.toLowerCase()) || (isDefault && !ONLY_WHEN_ASKED.includes(name));
  let text = '';
  for (const [name, fieldsOf] of Object.entries(SECTIONS)) {
    if (has(name)) text += sectionText(name, fieldsOf(client.server, client), text);
  }
  return [text, has(KEYSPACE)];
}

function info(client: Client, args: readonly Buffer[]): Reply | Promise<Reply> {
  const [text, hasKeyspace] = sectionsOf(client, args);
  if (!hasKeyspace) return new VerbatimText(text);
  const whole = (counts: readonly KeyCounts[]): Reply =>
    new VerbatimText(text + sectionText(KEYSPACE, keyspaceFields(counts), text));
  const counts = keyCountsOf(client.server.backend);
  return counts instanceof Promise ? counts.then(whole) : whole(counts);
}

/** Formats the keyspace section. `avg_ttl` is always 0, because computing it would take a scan. */
function keyspaceFields(counts: readonly KeyCounts[]): Fields {
  return counts.flatMap(({ keys, expiring }, db): Fields =>
    keys === 0 ? [] : [[`db${db}`, `keys=${keys},expires=${expiring},avg_ttl=0`]],
  );
}

function sectionText(name: string, fields: Fields, before: string): string {
  const lines = fields.map(([field, value]) => `${field}:${value}\r\n`).join('');
  return `${before === '' ? '' : '\r\n'}# ${name}\r\n${lines}`;
}

export const INFO_COMMANDS: readonly SessionCommand[] = [
  {
    ...sessionCommand('info', -1, ['loading', 'stale'], info),
    runInScript: (asker, args) => new VerbatimText(sectionsOf(asker, args)[0]),
  },
];
