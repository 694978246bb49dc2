/**
 * All commands of Redis 7.4 by group, and the reasons why some are unsupported. They are used for the error reply to
 * such a command, and by `nokv redis compat`.
 */

/** Names, lower case, with a space between them. */
const NAMES: Readonly<Record<string, string>> = {
  string:
    'append decr decrby get getdel getex getrange getset incr incrby incrbyfloat lcs mget mset msetnx ' +
    'psetex set setex setnx setrange strlen substr',
  bitmap: 'bitcount bitfield bitfield_ro bitop bitpos getbit setbit',
  generic:
    'copy del dump exists expire expireat expiretime keys migrate move object persist pexpire pexpireat ' +
    'pexpiretime pttl randomkey rename renamenx restore scan sort sort_ro touch ttl type unlink wait waitaof',
  connection: 'auth client echo hello ping quit reset select',
  transactions: 'discard exec multi unwatch watch',
  server:
    'acl bgrewriteaof bgsave command config dbsize debug failover flushall flushdb info lastsave latency ' +
    'lolwut memory module monitor psync replconf replicaof restore-asking role save shutdown slaveof ' +
    'slowlog swapdb sync time',
  scripting: 'eval eval_ro evalsha evalsha_ro fcall fcall_ro function script',
  hash:
    'hdel hexists hexpire hexpireat hexpiretime hget hgetall hincrby hincrbyfloat hkeys hlen hmget hmset ' +
    'hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetnx hstrlen httl hvals',
  list:
    'blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush lpushx lrange ' +
    'lrem lset ltrim rpop rpoplpush rpush rpushx',
  set:
    'sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember smembers smismember smove spop ' +
    'srandmember srem sscan sunion sunionstore',
  'sorted-set':
    'bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore ' +
    'zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore ' +
    'zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore ' +
    'zrevrank zscan zscore zunion zunionstore',
  stream:
    'xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange xsetid ' + 'xtrim',
  geo:
    'geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro ' +
    'geosearch geosearchstore',
  hyperloglog: 'pfadd pfcount pfdebug pfmerge pfselftest',
  pubsub: 'psubscribe publish pubsub punsubscribe spublish ssubscribe subscribe sunsubscribe unsubscribe',
  cluster: 'asking cluster readonly readwrite',
};

const OWN_REPLICATION = 'a cluster replicates with Raft, and not to or from Redis servers';

/** Why a whole group is missing, as the end of a sentence. */
const GROUP_REASONS: Readonly<Record<string, string>> = {
  cluster: 'there are no hash slots; clients find the gateways of a cluster with SENTINEL',
};

const REASONS: Readonly<Record<string, string>> = {
  failover: OWN_REPLICATION,
  psync: OWN_REPLICATION,
  replconf: OWN_REPLICATION,
  replicaof: OWN_REPLICATION,
  slaveof: OWN_REPLICATION,
  sync: OWN_REPLICATION,
  'restore-asking': 'there are no hash slots to move: use RESTORE',
  pfselftest: 'it tests the internals of Redis',
  migrate: 'it calls no other server: use DUMP and RESTORE',
};

const REASON_OTHERWISE = 'it is not written yet';

export interface RedisCommand {
  readonly name: string;
  readonly group: string;
}

/** Sorted by group, then by name. */
export function redisCommands(): RedisCommand[] {
  return Object.entries(NAMES).flatMap(([group, names]) => names.split(' ').map((name) => ({ name, group })));
}

/** True for the commands of Redis Cluster. `name` is in lower case. */
export function isClusterCommand(name: string): boolean {
  return NAMES['cluster']?.split(' ').includes(name) === true;
}

/** Why a command of Redis would be missing. */
export function reasonOf({ name, group }: RedisCommand): string {
  return REASONS[name] ?? GROUP_REASONS[group] ?? REASON_OTHERWISE;
}

/** The limitations of commands that are only partly supported. */
export const PARTLY: Readonly<Record<string, string>> = {
  acl: 'no LOAD: users are stored with the data; GETUSER and LIST show no SHA-256 of a password',
  client: 'TRACKING ON and CACHING YES are refused inside MULTI',
  command: 'no arguments in DOCS',
  config: 'few settings can change; REWRITE is refused',
  debug: 'SLEEP, RELOAD, LOADAOF, SET-ACTIVE-EXPIRE only',
  function: 'KILL also ends a function that has written, and undoes its writes',
  latency: 'HISTOGRAM only: no events are recorded',
  memory: 'USAGE estimates bytes on disk; STATS tells of the process, not of the data',
  module: 'LIST only: there are no modules',
  object: 'ENCODING goes by the value alone: APPEND makes none raw; FREQ is refused, IDLETIME is 0',
  pfdebug: 'ENCODING, GETREG and TODENSE only',
  script: 'no DEBUG; KILL also ends a script that has written, and undoes its writes',
  shutdown: 'data is always kept; no ABORT',
  wait: 'on a workdir it answers 0 at once; on a cluster it does not wait for more replicas than exist',
};
