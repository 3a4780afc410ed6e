// As peer_test.cc, which says on which keyspaces: scripts and functions.
#include <gtest/gtest.h>
#include <unistd.h>

#include <span>
#include <string>
#include <vector>

#include "model/redis/reply/text.h"
#include "model/redis/scripts/interpreter.h"
#include "service/redis/testing/peer.h"
#include "service/redis/testing/random_commands.h"

namespace coterie::redis {
namespace {

struct PeerScript {
  const char* text;
  const char* arguments = "0";
};
const PeerScript kScripts[] = {
    {"return {KEYS[1], KEYS[2], ARGV[1], #ARGV, #KEYS}", "2 a b c d"},
    {"return 1", "x"},
    {"return 1", "2 a"},
    {"return 1", "-1"},
    {"return {1, 2.9, -2.9, 'x', true, false, 3}"},
    {"return {1, nil, 3}"},
    {"return {ok = 'fine'}"},
    {"return {err = 'MY fault'}"},
    {"return {err = 'fault'}"},
    {"return {double = 3.25}"},
    {"return {big_number = '123456789012345678901234567890'}"},
    {"return {verbatim_string = {format = 'txt', string = 'hello'}}"},
    {"return {map = {a = 1}}"},
    {"return {set = {a = true}}"},
    {"return 1e300"},
    {"return 0/0"},
    {"redis.setresp(3) return {true, false}"},
    {"redis.setresp(3) redis.call('HSET', 'hh', 'f', 'v') return redis.call('HGETALL', 'hh')"},
    {"redis.setresp(3) redis.call('ZADD', 'zz', 1.5, 'm') return redis.call('ZSCORE', 'zz', 'm')"},
    {"redis.setresp(3) redis.call('SADD', 'ss', 'm') return redis.call('SMEMBERS', 'ss')"},
    {"redis.setresp(3) return redis.call('GET', 'none') == nil"},
    {"return redis.call('GET', 'none') == false"},
    {"redis.setresp(4)"},
    {"return redis.call('SET', 'k', 3.5)"},
    {"return redis.call('GET', 'k')"},
    {"return redis.call('SET', 'k', 9007199254740991)"},
    {"return redis.call('GET', 'k')"},
    {"return redis.call('INCR', 'k')"},
    {"redis.call('SET', 'k', 'text') redis.call('INCR', 'k') return 1"},
    {"return redis.call('GET', 'k')"},
    {"local r = redis.pcall('INCR', 'k') return {type(r), r.err, r}"},
    {"return {pcall(redis.call, 'INCR', 'k')}"},
    {"local ok, e = xpcall(function() redis.call('INCR', 'k') end, function(e) return e end) "
     "return e"},
    {"return redis.call()"},
    {"return redis.pcall()"},
    {"return redis.call({})"},
    {"return redis.call('NOSUCH')"},
    {"return redis.pcall('NOSUCH')"},
    {"return redis.call('GET')"},
    {"return redis.call('GET', 'a', 'b')"},
    {"return redis.call('MULTI')"},
    {"return redis.call('EVAL', 'return 1', 0)"},
    {"return redis.call('SUBSCRIBE', 'c')"},
    {"return redis.call('CONFIG', 'GET', 'maxmemory')"},
    {"return redis.call('OBJECT', 'NOSUCH')"},
    {"return redis.call('PING')"},
    {"return redis.call('PING', 'x')"},
    {"return redis.call('ECHO', 'x')"},
    {"return #redis.call('TIME')"},
    {"return redis.call('PUBLISH', 'c', 'm')"},
    {"return redis.error_reply('MY fault')"},
    {"return redis.error_reply('fault')"},
    {"return redis.error_reply('-MY fault')"},
    {"return redis.error_reply(1, 2)"},
    {"return redis.status_reply('fine')"},
    {"return redis.status_reply()"},
    {"return redis.sha1hex('x')"},
    {"return redis.sha1hex()"},
    {"return redis.log(redis.LOG_DEBUG, 'x')"},
    {"return (pcall(redis.log, 9, 'x'))"},
    {"return redis.log('x', 'y')"},
    {"return redis.log(1)"},
    {"return redis.replicate_commands()"},
    {"return redis.set_repl(redis.REPL_ALL)"},
    {"return redis.set_repl(17)"},
    {"return redis.breakpoint()"},
    {"return redis.acl_check_cmd('get', 'k')"},
    {"return redis.acl_check_cmd('nosuch')"},
    {"return {redis.REDIS_VERSION_NUM > 0, redis.LOG_WARNING, redis.REPL_ALL, redis.REPL_SLAVE}"},
    {"error('text')"},
    {"error('text', 0)"},
    {"error({err = 'MY fault'})"},
    {"error()"},
    {"\n\nerror('on line 3')"},
    {"local function f() error('inside') end f()"},
    {"return nosuch"},
    {"nosuch = 1"},
    {"function f() end"},
    {"return (nil)()"},
    {"return 1 + {}"},
    {"return #nil"},
    {"return ("},
    {"return loadstring('return 1 +')"},
    {"return {loadstring('return 1 +')}"},
    {"return loadstring('return 7')()"},
    {"local n = 0 return load(function() n = n + 1 return ({'return', ' 8'})[n] end)()"},
    {"setmetatable(_G, {})"},
    {"getmetatable(_G).__index = 1"},
    {"redis.call = 1"},
    {"cjson.encode = 1"},
    {"table.insert(redis, 1)"},
    {"rawset(_G, 'x', 1)"},
    {"print('x')"},
    {"io.read()"},
    {"return {unpack({1, 2, 3}, 0, 2147483647)}"},
    {"return {unpack({1, 2, 3}, -2, 2147483647)}"},
    {"return {unpack({1, 2, 3}, 2)}"},
    {"math.randomseed(7) return {math.random(100), math.random(5, 9), tostring(math.random())}"},
    {"return math.random(0)"},
    {"return tostring(1e15) .. tostring(0.1) .. tostring(1/3)"},
    {"return cjson.encode({1, 2, {a = 'x/y\\n'}, cjson.null, 1.5, 1e100})"},
    {"return cjson.encode({a = 1, b = 2, c = 3, d = {1}, e = {}})"},
    {"return cjson.encode({[1] = 1, [2] = 2, [4] = 4})"},
    {"return cjson.encode({[1] = 1, [1000] = 2})"},
    {"return cjson.encode(0/0)"},
    {"return cjson.encode()"},
    {"return cjson.decode('{\"a\": [1, 2, {\"b\": null}], \"c\": \"\\\\u00e9\"}').c"},
    {"return cjson.decode(ARGV[1])", "0 [1,2"},
    {"return cjson.decode(ARGV[1])", "0 [1,]"},
    {"return cjson.decode(ARGV[1])", "0 {1:2}"},
    {"return cjson.decode(ARGV[1])", "0 nul"},
    {"return cjson.decode(ARGV[1])", "0 '\"abc'"},
    {"return cjson.decode(ARGV[1])", "0 01"},
    {"return cjson.decode(ARGV[1])", "0 [0x10,+1,-5,1e3]"},
    {"return cjson.decode(string.rep('[', 1001))"},
    {"cjson.encode_max_depth(1) local ok, e = pcall(cjson.encode, {{1}}) "
     "cjson.encode_max_depth(1000) "
     "return e"},
    {"return {cjson.encode_sparse_array()}"},
    {"return cmsgpack.pack({1, -1, 300, 70000, 2^33, 0.1, 0.5, 'x', true, false, {a = 1}})"},
    {"return cmsgpack.unpack(cmsgpack.pack({1, {2, 3}}))"},
    {"return {cmsgpack.unpack_one(cmsgpack.pack(1, 2, 3), 1)}"},
    {"return {cmsgpack.unpack_limit(cmsgpack.pack(1, 2, 3), 2, 0)}"},
    {"return cmsgpack.unpack('\\146\\1')"},
    {"return cmsgpack.unpack('\\193')"},
    {"return cmsgpack.pack()"},
    {"return struct.pack('>HBi4sc2', 258, 3, -4, 'ab', 'cd')"},
    {"return {struct.unpack('>HBi4s', struct.pack('>HBi4s', 258, 3, -4, 'ab'))}"},
    {"return {struct.unpack('Bc0', '\\3abcd')}"},
    {"return struct.unpack('>I4', 'abc')"},
    {"return struct.pack('y', 1)"},
    {"return struct.pack('i33', 1)"},
    {"return struct.size('!8bi8')"},
    {"return struct.pack('I8', 0/0)"},
    {"return {bit.band(7, 12), bit.bor(1, 2), bit.lshift(1, 4), bit.tohex(255), bit.bnot(0)}"},
    {"return {bit.rshift(-1, 28), bit.arshift(-256, 4), bit.rol(0x12345678, 12), bit.bxor(5, 3, "
     "1)}"},
    {"return {bit.ror(0x12345678, 12), bit.bswap(0x12345678), bit.tobit(2^32 + 5.5), "
     "bit.tobit(2.5)}"},
    {"return {bit.tohex(-1, -4), bit.tohex(5, 2), bit.tohex(255, 0), bit.lshift(1, 33)}"},
    {"return bit.band('x')"},
    {"return bit.tohex()"},
    {"return {('x'):rep(3), ('aXb'):lower(), string.format('%5.2f|%q', 1.5, 'a')}"},
    {"return {string.gsub('hello world', '(%w+)', '<%1>')}"},
    {"return string.gsub('x', '(', '')"},
    {"return coroutine.wrap(function() coroutine.yield(5) end)()"},
    {"return #redis.call('KEYS', '*') > 0"},
    {"#!lua flags=no-writes\nreturn redis.call('SET', 'k', 1)"},
    {"#!lua flags=none\nreturn 1"},
    {"#!lua\nreturn redis.call('GET', 'k')"},
    {"#!ruby\nreturn 1"},
};

// Scripts: what they return, what they call, and how they fail.
TEST_P(OrderedPeer, RunsScriptsAsRedisDoes) {
  if (::access("/usr/bin/redis-server", X_OK) != 0) GTEST_SKIP() << "redis-server is not installed";
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  for (const PeerScript& script : kScripts) {
    for (const char* command : {"EVAL", "EVAL_RO"}) {
      OwnedWords words = {command, script.text};
      for (std::string& word : Split(script.arguments)) words.push_back(std::move(word));
      EXPECT_EQ(Ours(words), redis.Run(words)) << Joined(words);
    }
  }
  const OwnedWords scripts[] = {{"SCRIPT", "LOAD", "return 'kept'"},
                                {"EVALSHA", "44e9a9b9d1c4bc7ba2ed8b25e4c28e4e4e0f8f9f", "0"},
                                {"EVALSHA", "short", "0"},
                                {"EVALSHA", scripts::Sha1Hex("return 'kept'"), "0"},
                                {"EVALSHA", ToUpper(scripts::Sha1Hex("return 'kept'")), "0"},
                                {"SCRIPT", "EXISTS", scripts::Sha1Hex("return 'kept'"), "x"},
                                {"SCRIPT", "LOAD", "return ("},
                                {"SCRIPT", "FLUSH", "NOW"},
                                {"SCRIPT", "FLUSH"},
                                {"EVALSHA", scripts::Sha1Hex("return 'kept'"), "0"}};
  for (const OwnedWords& words : scripts) EXPECT_EQ(Ours(words), redis.Run(words)) << Joined(words);
}

/// Up to `most` of the pieces, joined.
std::string DrawText(Random& random, std::span<const std::string_view> pieces, std::uint64_t most) {
  std::string text;
  for (auto n = random.Below(most + 1); n > 0; --n) text += pieces[random.Below(pieces.size())];
  return text;
}

// `try` tells all that a call returns or raises; `draw` makes a value from math.random.
constexpr std::string_view kLibraryPrelude = R"(
  local function show(v)
    if type(v) == 'number' then return v ~= v and 'nan' or string.format('%.17g', v) end
    if type(v) ~= 'table' then return type(v) == 'userdata' and 'null' or type(v) .. tostring(v) end
    local all = {}
    for k, x in pairs(v) do all[#all + 1] = show(k) .. '=' .. show(x) end
    table.sort(all)
    return '{' .. table.concat(all, ' ') .. '}'
  end
  local function try(...) return show({pcall(...)}) end
  local function draw(depth)
    local kind = math.random(depth > 0 and 9 or 5)
    if kind == 1 then return (-1) ^ math.random(2) * 2 ^ math.random(65) + math.random(-1, 1) end
    if kind == 2 then return ({0.5, 0.1, -1e300, 1 / 0, 0, 1 / 3})[math.random(6)] end
    if kind == 3 then return string.rep(string.char(math.random(0, 255)), math.random(0, 40)) end
    if kind == 4 then return ({true, false, cjson.null, 'x', 7})[math.random(5)] end
    if kind == 5 then return math.random(-40, 300) end
    local t = {}
    for i = 1, math.random(0, math.random(2) == 1 and 3 or 17) do
      local odd = ({'a', 'b', 1, 2.5, true})[math.random(5)]
      t[kind < 8 and i or kind == 8 and math.random(14) or odd] = draw(depth - math.random(2))
    end
    return t
  end
  math.randomseed(tonumber(ARGV[3]))
)";

// cjson, cmsgpack, struct and bit give Redis's results and errors for drawn input, valid or not.
TEST_P(OrderedPeer, HasLuaLibrariesAsRedisDoes) {
  using namespace std::string_view_literals;
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  const std::vector<std::string_view> json = {"[",       "[",           "]",
                                              "]",       "{",           "}",
                                              ",",       ",",           ":",
                                              "{\"k\":", "\"a\"",       "\"",
                                              " ",       "1",           "0",
                                              "-",       "+",           "2.5e3",
                                              "0x1F",    "Inf",         "nan",
                                              "null",    "true",        "fals",
                                              "\\n",     "\\q",         "\\",
                                              "\\u00e9", "\"\\ud83d",   "\\ude00\"",
                                              "\\u12",   "\"\\u20AC\"", "[1,{\"b\":[]}]",
                                              "\0"sv,    "\xff"};
  const std::vector<std::string_view> bytes = {
      "\0"sv, "\0\0\0"sv, "\1",   "\2",   "\x7f", "\x80", "\x81", "\x90", "\x92", "\xa1",    "\xc0",
      "\xc1", "\xc3",     "\xc4", "\xca", "\xcb", "\xcc", "\xcd", "\xce", "\xcf", "\xd0",    "\xd1",
      "\xd2", "\xd3",     "\xd9", "\xda", "\xdc", "\xdd", "\xde", "\xe0", "\xff", "abcdefgh"};
  const std::vector<std::string_view> formats = {
      "b",  "B",  "h",   "H",   "l",  "L",  "T",  "i", "I",           "i3", "I7",
      "i8", "i9", "I16", "i33", "f",  "d",  "x",  "s", "c",           "c0", "c3",
      "<",  ">",  " ",   "!",   "!2", "!4", "!3", "y", "c99999999999"};
  const struct {
    std::string_view script;
    const std::vector<std::string_view>& pieces;
  } cases[] = {
      {"cjson.decode_invalid_numbers(math.random(2) == 1) cjson.decode_max_depth(math.random(4)) "
       "return try(cjson.decode, ARGV[1])",
       json},
      {"return {try(cjson.encode_sparse_array, math.random(2) == 1, math.random(0, 3), "
       "math.random(0, 9)), try(cjson.encode_invalid_numbers, ({true, 'off', "
       "'null'})[math.random(3)]), "
       "try(cjson.encode_number_precision, math.random(14)), try(cjson.encode_number_precision, "
       "15), "
       "try(cjson.encode_max_depth, math.random(4)), try(cjson.encode_keep_buffer, 'x'), "
       "try(cjson.decode_max_depth, 1, 2), try(cjson.encode, draw(3))}",
       json},
      {"local packed = cmsgpack.pack(draw(3), draw(0)) return {packed, try(cmsgpack.unpack, "
       "packed), "
       "try(cmsgpack.unpack, ARGV[1]), try(cmsgpack.unpack_one, ARGV[1], math.random(-1, 3)), "
       "try(cmsgpack.unpack_limit, ARGV[1], math.random(-1, 3), math.random(0, 2))}",
       bytes},
      {"return {try(struct.size, ARGV[1]), try(struct.unpack, ARGV[1], ARGV[2], math.random(0, "
       "4)), "
       "try(struct.pack, ARGV[1], draw(0), draw(0), draw(0), 300, -2)}",
       formats},
      {"local all = {try(unpack, {}, 2^31 - 2, 2^31 - 1), type(string.gfind)} "
       "for _, name in ipairs({'tobit', 'bnot', 'bswap', 'band', 'bor', 'bxor', 'lshift', "
       "'rshift', "
       "'arshift', 'rol', 'ror'}) do all[#all + 1] = try(bit[name], draw(0), draw(0)) end "
       "return {all, try(bit.tohex, draw(0), math.random(-10, 10))}",
       bytes},
  };
  Random random(11);
  for (int i = 0; i < 500 * Rounds(); ++i) {
    for (const auto& [script, pieces] : cases) {
      const OwnedWords words = {"EVAL",
                                std::string(kLibraryPrelude).append(script),
                                "0",
                                DrawText(random, pieces, 6),
                                DrawText(random, bytes, 24),
                                std::to_string(random.Below(1u << 30))};
      const std::string theirs = redis.Run(words);
      ASSERT_FALSE(theirs.starts_with('-')) << theirs;
      ASSERT_EQ(Ours(words), theirs) << script << Joined({words[3], words[4], words[5]});
    }
  }
}

const char* const kLibraries[] = {
    "x",
    "#!",
    "#!lua\n",
    "#!lua name=lib",
    "#!lua name=\n",
    "#!lua name=a-b\n",
    "#!js name=lib\n",
    "#!lua name=lib name=lib\n",
    "#!lua name=lib x=1\n",
    "#! lua name=lib\n",
    "#!lua name=lib\n",
    "#!lua name=lib\nreturn (",
    "#!lua name=lib\nerror('x')",
    "#!lua name=lib\nredis.call('GET', 'a')",
    "#!lua name=lib\nreturn redis.x",
    "#!lua name=lib\na = 1",
    "#!lua name=lib\nreturn KEYS",
    "#!lua name=lib\nredis.sha1hex('x')",
    "#!lua name=lib\nmath.random()",
    "#!lua name=lib\nredis.x = 1",
    "#!lua name=lib\nlocal x = redis.LOG_WARNING .. redis.REDIS_VERSION",
    "#!lua name=lib\nredis.register_function()",
    "#!lua name=lib\nredis.register_function(1)",
    "#!lua name=lib\nredis.register_function({})",
    "#!lua name=lib\nredis.register_function(1, 2, 3)",
    "#!lua name=lib\nredis.register_function('a', 2)",
    "#!lua name=lib\nredis.register_function({}, function() end)",
    "#!lua name=lib\nredis.register_function('a b', function() end)",
    "#!lua name=lib\nredis.register_function('a', function() end) "
    "redis.register_function('a', function() end)",
    "#!lua name=lib\nredis.register_function{function_name='a'}",
    "#!lua name=lib\nredis.register_function{callback=function() end}",
    "#!lua name=lib\nredis.register_function{function_name={}, callback=function() end}",
    "#!lua name=lib\nredis.register_function{function_name='a', callback=1}",
    "#!lua name=lib\nredis.register_function{function_name='a', callback=function() end, x=1}",
    "#!lua name=lib\nredis.register_function{function_name='a', callback=function() end, flags=1}",
    "#!lua name=lib\nredis.register_function{function_name='a', callback=function() end, "
    "flags={'x'}}",
    "#!lua name=lib\nredis.register_function{function_name='a', callback=function() end, "
    "description={}}",
    "#!lua  NAME=lib  \nredis.register_function{function_name='a', description='d', "
    "callback=function(k, a) return {k, a} end, flags={'no-writes', 'allow-stale', 'allow-oom'}}",
    R"(#!lua name=more
redis.register_function('set', function(k, a) return redis.call('SET', k[1], a[1]) end)
redis.register_function{function_name='badro', callback=function(k)
  return redis.call('SET', k[1], 1) end, flags={'no-writes'}}
redis.register_function('err', function(k) error('oh') end)
redis.register_function('wrong', function(k) return redis.call('INCR', 's', 'x') end)
redis.register_function('mine', function(k) return {err = 'MY x'} end)
redis.register_function('keys', function(k) return KEYS end)
redis.register_function('global', function(k) g = 1 end)
redis.register_function('none', function(k) return redis.nosuch end)
redis.register_function('again', function(k) return redis.register_function('z', print) end)
redis.register_function('three', function(k) redis.setresp(3) return {true, {map = {a = 1}}} end)
)",
    "#!lua name=third\nredis.register_function('set', function() end)",
};
const char* const kFunctionLines[] = {
    "FCALL a 2 a b c d",
    "FCALL A 0",
    "FCALL a x",
    "FCALL a -1",
    "FCALL a 2 a",
    "FCALL nosuch x",
    "FCALL set 1 s v",
    "FCALL_RO set 1 s v",
    "FCALL_RO a 0",
    "FCALL badro 1 s",
    "FCALL_RO badro 1 s",
    "FCALL err 0",
    "FCALL wrong 0",
    "FCALL mine 0",
    "FCALL keys 0",
    "FCALL global 0",
    "FCALL none 0",
    "FCALL again 0",
    "FCALL three 0",
    "FUNCTION LIST LIBRARYNAME LI* WITHCODE",
    "FUNCTION LIST LIBRARYNAME",
    "FUNCTION LIST FOO",
    "FUNCTION LIST WITHCODE WITHCODE",
    "FUNCTION STATS",
    "FUNCTION LOAD FOO x",
    "FUNCTION DELETE nosuch",
    "FUNCTION DELETE more",
    "FCALL err 0",
    "FUNCTION FLUSH X",
    "FUNCTION RESTORE x",
    "FUNCTION RESTORE x FOO",
};

// Functions: how they are registered, called and told of; and the dumps of either are the other's.
TEST_P(OrderedPeer, HasFunctionsAsRedisDoes) {
  if (::access("/usr/bin/redis-server", X_OK) != 0) GTEST_SKIP() << "redis-server is not installed";
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  for (const char* text : kLibraries) {
    for (const OwnedWords& words :
         {OwnedWords{"FUNCTION", "LOAD", text}, OwnedWords{"FUNCTION", "LOAD", "REPLACE", text}})
      EXPECT_EQ(Ours(words), redis.Run(words)) << text;
  }
  const auto payload = [](std::string dump) {
    dump.erase(0, dump.find("\r\n") + 2);
    return dump.substr(0, dump.size() - 2);
  };
  const OwnedWords ours = {"FUNCTION", "RESTORE", payload(Ours({"FUNCTION", "DUMP"})), "FLUSH"};
  const OwnedWords theirs = {"FUNCTION", "RESTORE", payload(redis.Run({"FUNCTION", "DUMP"})),
                             "FLUSH"};
  EXPECT_EQ(Ours(theirs), "+OK\r\n");
  EXPECT_EQ(redis.Run(ours), "+OK\r\n");
  for (const char* line : kFunctionLines) {
    const OwnedWords words = Split(line);
    EXPECT_EQ(Ours(words), redis.Run(words)) << line;
  }
}

// Any command answers a script what it answers a client.
TEST_P(OrderedPeer, RunsCommandsOfScriptsAsRedisDoes) {
  if (::access("/usr/bin/redis-server", X_OK) != 0) GTEST_SKIP() << "redis-server is not installed";
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  constexpr const char* kTexts[] = {"return redis.call(unpack(ARGV))",
                                    "return redis.pcall(unpack(ARGV))",
                                    "redis.setresp(3) return redis.call(unpack(ARGV))",
                                    "redis.pcall(unpack(ARGV)) return redis.call('TYPE', KEYS[1])"};
  Generator generator(99, HasRedis8());
  constexpr int kRound = 12'000;
  for (int i = 0; i < kRound * Rounds(); ++i) {
    // Their clock moves while ours stands still: no time to live may grow old.
    if (i % kRound == 0) ASSERT_EQ(Ours({"FLUSHDB"}), redis.Run({"FLUSHDB"}));
    const OwnedWords words = generator.Next();
    if (IsRefused(words, /*multi=*/true)) continue;
    if (!HasRedis8() && ordered::AsksToWait(*FindCommand(words[0]), words)) continue;
    OwnedWords script = {"EVAL", kTexts[i % std::size(kTexts)], "1", "k1"};
    script.insert(script.end(), words.begin(), words.end());
    ASSERT_EQ(Comparable::Of(Ours(script), words, {}), Comparable::Of(redis.Run(script), words, {}))
        << "step " << i << ": " << Joined(script);
  }
}

}  // namespace
}  // namespace coterie::redis
