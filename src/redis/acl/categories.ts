/**
 * The ACL categories of Redis 7.4, as its ACL CAT lists them. A command id is a command's name, or `name|subcommand`.
 *
 * CONFIG UNSET and SENTINEL are additions. Applications send the Sentinel queries to the gateway, so they count as
 * connection commands.
 */

/** `config|get,set` stands for `config|get` and `config|set`. Every command is either fast or slow. */
const IDS_BY_CATEGORY: Readonly<Record<string, string>> = {
  keyspace:
    'copy dbsize del dump exists expire expireat expiretime flushall flushdb keys migrate move ' +
    'object|encoding,freq,help,idletime,refcount persist pexpire pexpireat pexpiretime pttl randomkey rename renamenx restore ' +
    'restore-asking scan swapdb touch ttl type unlink',
  read:
    'bitcount bitfield_ro bitpos dbsize dump exists expiretime geodist geohash geopos georadius_ro georadiusbymember_ro ' +
    'geosearch get getbit getrange hexists hexpiretime hget hgetall hkeys hlen hmget hpexpiretime hpttl hrandfield hscan ' +
    'hstrlen httl hvals keys lcs lindex llen lolwut lpos lrange memory|usage mget object|encoding,freq,idletime,refcount ' +
    'pexpiretime pfcount pttl randomkey scan scard sdiff sinter sintercard sismember smembers smismember sort_ro srandmember ' +
    'sscan strlen substr sunion touch ttl type xinfo|consumers,groups,stream xlen xpending xrange xread xrevrange zcard ' +
    'zcount zdiff zinter zintercard zlexcount zmscore zrandmember zrange zrangebylex zrangebyscore zrank zrevrange ' +
    'zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion',
  write:
    'append bitfield bitop blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin copy decr decrby del expire expireat ' +
    'flushall flushdb function|delete,flush,load,restore geoadd georadius georadiusbymember geosearchstore getdel getex ' +
    'getset hdel hexpire hexpireat hincrby hincrbyfloat hmset hpersist hpexpire hpexpireat hset hsetnx incr incrby ' +
    'incrbyfloat linsert lmove lmpop lpop lpush lpushx lrem lset ltrim migrate move mset msetnx persist pexpire pexpireat ' +
    'pfadd pfdebug pfmerge psetex rename renamenx restore restore-asking rpop rpoplpush rpush rpushx sadd sdiffstore set ' +
    'setbit setex setnx setrange sinterstore smove sort spop srem sunionstore swapdb unlink xack xadd xautoclaim xclaim xdel ' +
    'xgroup|create,createconsumer,delconsumer,destroy,setid xreadgroup xsetid xtrim zadd zdiffstore zincrby zinterstore zmpop ' +
    'zpopmax zpopmin zrangestore zrem zremrangebylex zremrangebyrank zremrangebyscore zunionstore',
  set:
    'sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember smembers smismember smove sort sort_ro spop ' +
    'srandmember srem sscan sunion sunionstore',
  sortedset:
    'bzmpop bzpopmax bzpopmin sort sort_ro zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount ' +
    'zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex ' +
    'zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore',
  list:
    'blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush lpushx lrange lrem lset ltrim rpop ' +
    'rpoplpush rpush rpushx sort sort_ro',
  hash:
    'hdel hexists hexpire hexpireat hexpiretime hget hgetall hincrby hincrbyfloat hkeys hlen hmget hmset hpersist hpexpire ' +
    'hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetnx hstrlen httl hvals',
  string:
    'append decr decrby get getdel getex getrange getset incr incrby incrbyfloat lcs mget mset msetnx psetex set setex setnx ' +
    'setrange strlen substr',
  bitmap: 'bitcount bitfield bitfield_ro bitop bitpos getbit setbit',
  hyperloglog: 'pfadd pfcount pfdebug pfmerge pfselftest',
  geo: 'geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore',
  stream:
    'xack xadd xautoclaim xclaim xdel xgroup|create,createconsumer,delconsumer,destroy,help,setid ' +
    'xinfo|consumers,groups,help,stream xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim',
  pubsub:
    'psubscribe publish pubsub|channels,numpat,numsub,shardchannels,shardnumsub punsubscribe spublish ssubscribe subscribe ' +
    'sunsubscribe unsubscribe',
  admin:
    'acl|deluser,dryrun,getuser,list,load,log,save,setuser acl|users bgrewriteaof bgsave ' +
    'client|kill,list,no-evict,pause,unblock,unpause config|get,resetstat,rewrite,set,unset debug failover lastsave ' +
    'latency|doctor,graph,histogram,history,latest,reset module|list,load,loadex,unload monitor pfdebug pfselftest psync ' +
    'replconf replicaof role save sentinel|failover shutdown slaveof slowlog|get,len,reset sync',
  fast:
    'append asking auth bitfield_ro bzpopmax bzpopmin dbsize decr decrby discard echo exists expire expireat expiretime get ' +
    'getbit getdel getex getset hdel hello hexists hexpire hexpireat hexpiretime hget hincrby hincrbyfloat hlen hmget hmset ' +
    'hpersist hpexpire hpexpireat hpexpiretime hpttl hset hsetnx hstrlen httl incr incrby incrbyfloat lastsave llen lolwut ' +
    'lpop lpush lpushx mget move multi persist pexpire pexpireat pexpiretime pfadd ping pttl publish quit readonly readwrite ' +
    'renamenx reset role rpop rpush rpushx sadd scard select setnx sismember smismember smove spop spublish srem strlen ' +
    'swapdb time touch ttl type unlink unwatch watch xack xadd xautoclaim xclaim xdel xlen xsetid zadd zcard zcount zincrby ' +
    'zlexcount zmscore zpopmax zpopmin zrank zrem zrevrank zscore',
  slow:
    'acl acl|cat,deluser,dryrun,genpass,getuser,help,list,load acl|log,save,setuser,users,whoami bgrewriteaof bgsave bitcount ' +
    'bitfield bitop bitpos blmove blmpop blpop brpop brpoplpush bzmpop client ' +
    'client|caching,getname,getredir,help,id,info,kill,list ' +
    'client|no-evict,no-touch,pause,reply,setinfo,setname,tracking,trackinginfo client|unblock,unpause cluster command ' +
    'command|count,docs,getkeys,getkeysandflags,help,info,list config config|get,help,resetstat,rewrite,set,unset copy debug del ' +
    'dump eval eval_ro evalsha evalsha_ro exec failover fcall fcall_ro flushall flushdb function ' +
    'function|delete,dump,flush,help,kill,list,load,restore function|stats geoadd geodist geohash geopos georadius ' +
    'georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore getrange hgetall hkeys hrandfield hscan ' +
    'hvals info keys latency latency|doctor,graph,help,histogram,history,latest,reset lcs lindex linsert lmove lmpop lpos ' +
    'lrange lrem lset ltrim memory memory|doctor,help,malloc-stats,purge,stats,usage migrate module ' +
    'module|help,list,load,loadex,unload monitor mset msetnx object object|encoding,freq,help,idletime,refcount pfcount ' +
    'pfdebug pfmerge pfselftest psetex psubscribe psync pubsub pubsub|channels,help,numpat,numsub,shardchannels,shardnumsub ' +
    'punsubscribe randomkey rename replconf replicaof restore restore-asking rpoplpush save scan script ' +
    'script|debug,exists,flush,help,kill,load sdiff sdiffstore sentinel ' +
    'sentinel|ckquorum,failover,get-master-addr-by-name,help,master,masters,myid,replicas sentinel|sentinels,slaves set ' +
    'setbit setex setrange shutdown sinter sintercard sinterstore slaveof slowlog slowlog|get,help,len,reset smembers sort ' +
    'sort_ro srandmember sscan ssubscribe subscribe substr sunion sunionstore sunsubscribe sync unsubscribe wait waitaof ' +
    'xgroup xgroup|create,createconsumer,delconsumer,destroy,help,setid xinfo xinfo|consumers,groups,help,stream xpending ' +
    'xrange xread xreadgroup xrevrange xtrim zdiff zdiffstore zinter zintercard zinterstore zmpop zrandmember zrange ' +
    'zrangebylex zrangebyscore zrangestore zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex ' +
    'zrevrangebyscore zscan zunion zunionstore',
  blocking: 'blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin wait waitaof xread xreadgroup',
  dangerous:
    'acl|deluser,dryrun,getuser,list,load,log,save,setuser acl|users bgrewriteaof bgsave ' +
    'client|kill,list,no-evict,pause,unblock,unpause config|get,resetstat,rewrite,set,unset debug failover flushall flushdb info ' +
    'keys lastsave latency|doctor,graph,histogram,history,latest,reset migrate module|list,load,loadex,unload monitor pfdebug ' +
    'pfselftest psync replconf replicaof restore restore-asking role save sentinel|failover shutdown slaveof ' +
    'slowlog|get,len,reset sort sort_ro swapdb sync',
  connection:
    'asking auth client|caching,getname,getredir,help,id,info,kill,list ' +
    'client|no-evict,no-touch,pause,reply,setinfo,setname,tracking,trackinginfo client|unblock,unpause command ' +
    'command|count,docs,getkeys,getkeysandflags,help,info,list echo hello ping quit readonly readwrite reset select ' +
    'sentinel|ckquorum,get-master-addr-by-name,help,master,masters,myid,replicas,sentinels sentinel|slaves wait waitaof',
  transaction: 'discard exec multi unwatch watch',
  scripting:
    'eval eval_ro evalsha evalsha_ro fcall fcall_ro function|delete,dump,flush,help,kill,list,load,restore function|stats ' +
    'script|debug,exists,flush,help,kill,load',
};

function expand(entry: string): string[] {
  const [name, subcommands] = entry.split('|');
  return subcommands?.split(',').map((subcommand) => `${name}|${subcommand}`) ?? [entry];
}

export const CATEGORIES: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries(IDS_BY_CATEGORY).map(([name, ids]) => [name, ids.split(' ').flatMap(expand)]),
);

export const COMMAND_IDS: ReadonlySet<string> = new Set([...CATEGORIES.values()].flat());

/** The commands that have subcommands. */
export const CONTAINERS: ReadonlySet<string> = new Set(
  [...COMMAND_IDS].filter((id) => id.includes('|')).map((id) => id.slice(0, id.indexOf('|'))),
);

const CATEGORIES_BY_ID = new Map([...COMMAND_IDS].map((id) => [id, [] as string[]]));
for (const [category, ids] of CATEGORIES) for (const id of ids) CATEGORIES_BY_ID.get(id)?.push(category);

/** Returns the categories of a command id. A command without any is denied to every restricted user. */
export const categoriesOf = (id: string): readonly string[] => CATEGORIES_BY_ID.get(id) ?? [];
