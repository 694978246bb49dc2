-- One script a line, for same-as-redis.test.ts. ARGV[1] holds all 256 bytes.
return {1e3 .. '', 10/2 .. '', 2^53 .. '', 0.1 .. '', 1798174323123 .. '', 1/0 .. '', -7 % 3, _VERSION}
redis.call('set', 'k', 1798174323123 * 0x1000 + bit.band(4097, 0xfff)) return redis.call('get', 'k')
return {redis.call('echo', 0.1), redis.call('echo', 1e17), redis.call('echo', -1/0), redis.call('echo', 0x100000000)}
return {3.99, -3.99, -0.5, 2^62, 2^63, 1/0, 0/0, true, false, type, nil, 1}
redis.call('set', ARGV[1], ARGV[1]) return {redis.call('get', ARGV[1]) == ARGV[1], redis.sha1hex(ARGV[1])}
return {{ok = 'a\r\nb'}, {err = 'E x'}, {double = 3.5}, {big_number = '12'}, {map = {a = 1}}, {set = {a = 1}}}
return {{verbatim_string = {format = 'mkd', string = 'x'}}, {verbatim_string = {}, 4}, {ok = 1, 2}}
return {redis.error_reply('x'), redis.error_reply('-A b\n'), redis.error_reply(''), redis.error_reply(), redis.status_reply('é')}
redis.call('hset', 'h', 'a', 1) redis.setresp(3) return {redis.call('hgetall', 'h').map.a, type(redis.call('get', 'none')), false}
redis.call('sadd', 's', 'a') return {redis.call('smembers', 's'), redis.call('hgetall', 'h'), redis.call('mget', 'none')}
redis.setresp(4)
redis.call('incr', 'h')
return redis.pcall('incr', 'h')
return {pcall(redis.call, 'incr', 'h')}
return {xpcall(function() redis.call('incr', 'h') end, function(e) return e.err end)}
return {redis.pcall(), redis.pcall('get', {}), redis.pcall('get'), redis.pcall('nothing'), redis.pcall('multi'), redis.pcall('eval', '', 0)}
return {redis.call('rpush', 'packed', 'a', '', 'c'), redis.call('lrange', 'packed', 1, -1), redis.call('del', 'packed')}
return {redis.call('ping'), redis.call('ping', 'x'), redis.pcall('select', 16), redis.call('publish', 'c', 'm'), redis.pcall('blpop', 'l', 0)}
return {redis.call('info', 'server'):match('redis_mode:%a+'), redis.call('pubsub', 'numsub', 'c'), #redis.call('time')}
return {redis.replicate_commands(), redis.REPL_ALL, redis.LOG_WARNING, redis.acl_check_cmd('get', 'a'), pcall(redis.set_repl, 9)}
return {select(2, pcall(redis.log, 1)), select(2, pcall(redis.log, 9, 'x')), select(2, pcall(redis.sha1hex))}
error('plain')
error({err = 'OWN words'})
error()
return nil + 1
return (
return missing
created = 1
KEYS = 1
string.rep = nil
rawset(_G, 'a', 1)
setmetatable(redis, {})
table.insert(math, 1)
getmetatable('').__index.len = nil
loadstring('leak = 1')()
return {type(rawget(_G, 'redis')), type(rawget(_G, 'os')), type(rawget(_G, 'io')), type(rawget(_G, 'debug')), type(rawget(_G, 'require'))}
local names = {} for name in pairs(bit) do names[#names + 1] = name end table.sort(names) return names
local names = {} for name in pairs({alpha = 1, beta = 2, gamma = 3, delta = 4, 5, [2.5] = 6}) do names[#names + 1] = name end return names
pairs(nil)
return type(loadstring(string.dump(function() end)))
local parts = {' 2', 'return 1 +'} return load(function() return table.remove(parts) end)()
return {select(2, loadstring('x x', 'name')), select(2, loadstring('x x'))}
return {unpack({1, 2, 3}, 2)}
unpack({}, 0, 2147483647)
local function f() return 1 + f() end f()
local next = coroutine.wrap(function() for i = 1, 2 do coroutine.yield(redis.call('echo', i)) end end) return {next(), next()}
coroutine.yield()
math.randomseed(10) return {tostring(math.random()), math.random(100), math.random(-5, 5), pcall(math.random, 0)}
return string.format('%d %5.2f %s %% %x %013d %q', 1798174323123, 1.005, 'a', 2^40, '42', 'a\n')
string.format('%d', 'x')
return {tonumber('ffffffffffff', 16), tonumber('0x1ffffffff'), tonumber('zzzzzzzz', 36), tonumber('0', 2), type(tonumber('9', 8)), ('abc'):sub(2, 2^40)}
return {bit.tobit(2^40 + 1.5), bit.tohex(-1, -4), bit.rol(1, 33), bit.ror(1, 1), bit.bswap(1), bit.rshift(-1, 28), bit.arshift(-256, 4), bit.bnot(0), bit.bxor(1, 3, 8), bit.lshift(1, 31)}
return redis.sha1hex(cjson.encode(ARGV[1]))
return cjson.encode({{}, {1, nil, 3}, {a = cjson.null, b = 1798174323123, [2] = 0.1}, 2^53, '/'})
cjson.encode({[100] = 1})
cjson.encode({type})
cjson.encode(1/0)
local t = {} t[1] = t cjson.encode(t)
cjson.decode(('['):rep(1001))
local own = cjson.new() own.encode_sparse_array(true) own.encode_invalid_numbers('null') own.encode_number_precision(3) return {own.encode({[100] = {1/0, 1/3}}), cjson.encode_sparse_array()}
cjson.encode_max_depth(0)
return cjson.decode('["\\ud83d\\ude00\\u00e9\\n", 0x10, -1e2]')
return redis.sha1hex(cmsgpack.pack(0.5, 0.1, -33, 2^32, -2^40, 2^63, ARGV[1], {}, {1, nil, 3}, {ARGV[1]:byte(1, 20)}, type))
return {{cmsgpack.unpack_one('\1\2')}, {cmsgpack.unpack_limit('\1\2\3', 2, 1)}, {pcall(cmsgpack.unpack, '\196\0')}, {pcall(cmsgpack.unpack, '\146\1')}}
return {struct.size('!bdi3'), struct.unpack('>Bc0s<ld', struct.pack('>Bc0s<ld', 2, 'ab', 'c', -2^40, 7))}
struct.pack('i')
struct.unpack('>', '', 3)
local all = {} for i, name in ipairs{'xgroup', 'xinfo', 'object', 'memory', 'pubsub', 'command', 'config', 'client', 'script', 'slowlog', 'latency'} do all[i] = redis.pcall(name, 'BUILD', 's', 'g') end return all
return {redis.pcall('xgroup', 'create', 's'), redis.pcall('object', 'encoding'), redis.pcall('pubsub', 'numpat', 'x'), redis.pcall('config', 'get'), redis.pcall('config', 'get', 'x')}
local r = {} for _, n in ipairs{2^31, -2^31 - 1, 2^32 + 2, '4294967298', -2^32 + 2, 2^53, 2^63, 0/0} do r[#r + 1] = {('abc'):sub(n), ('abc'):sub(1, n), {('abc'):byte(n)}, {('abc'):byte(1, n)}, {('abc'):find('b', n)}, {('abc'):find('', n, true)}, {('abc'):match('.', n)}} end return r
local r = {} for _, n in ipairs{2^32 + 2, '4294967298', -2^32 + 2} do local t = {'a', 'b', 'c'} table.insert(t, n, 'x') table.insert(t, 2^32) r[#r + 1] = {('ab'):rep(n), string.char(65, n):byte(2), {('aaa'):gsub('a', 'b', n)}, table.concat(t, '', n), table.concat(t, '', 1, n), table.remove(t, n), {select(n, 1, 2, 3)}, {unpack(t, n)}, math.ldexp(1, n), tonumber('11', n)} end return r
return {('a'):rep(2^31), ('a'):rep(2^63 + 2^11), {('aaa'):gsub('a', 'b', 2^53)}, {pcall(string.char, 2^31)}, {pcall(error, 'x', 2^32 + 2)}, {pcall(select, 2^32)}, {unpack({[0] = 7}, 2^63 + 2^11, 0)}}
local r = {} for _, s in ipairs{'0x', ' -0X ', '0x0', '0x.', '0', '0xg', '0x\0'} do r[#r + 1] = tostring(tonumber(s)) .. ' ' .. tostring(tonumber(s, 16)) .. ' ' .. tostring(tonumber(s, 36)) end return r
