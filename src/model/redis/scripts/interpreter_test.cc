#include "model/redis/scripts/interpreter.h"

#include <fmt/format.h>

#include "model/redis/scripts/testing/fixture.h"

namespace coterie::redis::scripts {
namespace {

TEST_F(ScriptTest, Sha1) {
  EXPECT_EQ(Sha1Hex(""), "da39a3ee5e6b4b0d3255bfef95601890afd80709");
  EXPECT_EQ(Sha1Hex("Pizza & Mandolino"), "74822d82031af7493c20eefa13bd07ec4fada82f");
  EXPECT_EQ(Sha1Hex(std::string(1000, 'a')), "291e9a6c66994949b57ba5e650361e98fc36b1ba");
}

// Lua's values become replies as in Redis.
TEST_F(ScriptTest, ValuesAreReplies) {
  const struct {
    const char* text;
    const char* two;
    const char* three;
  } kCases[] = {
      {"return 100.9", ":100\r\n", ":100\r\n"},
      {"return -1.5", ":-1\r\n", ":-1\r\n"},
      {"return 'a\\0b'", "$3\r\na\0b\r\n", "$3\r\na\0b\r\n"},
      {"return true", ":1\r\n", ":1\r\n"},
      {"return false", "$-1\r\n", "_\r\n"},
      {"redis.setresp(3) return {true, false}", "*2\r\n:1\r\n:0\r\n", "*2\r\n#t\r\n#f\r\n"},
      {"return nil", "$-1\r\n", "_\r\n"},
      {"", "$-1\r\n", "_\r\n"},
      {"return {1, 'b', {3}, nil, 5}", "*3\r\n:1\r\n$1\r\nb\r\n*1\r\n:3\r\n",
       "*3\r\n:1\r\n$1\r\nb\r\n*1\r\n:3\r\n"},
      {"return {ok='fi\\nne'}", "+fi ne\r\n", "+fi ne\r\n"},
      {"return {err='MY error\\r\\n'}", "-MY error\r\n", "-MY error\r\n"},
      {"return {double=1.5}", "$3\r\n1.5\r\n", ",1.5\r\n"},
      {"return {big_number='12345678901234567890'}", "$20\r\n12345678901234567890\r\n",
       "(12345678901234567890\r\n"},
      {"return {verbatim_string={format='md', string='# x'}}", "$3\r\n# x\r\n",
       "=7\r\nmd :# x\r\n"},
      {"return {map={a=1}}", "*2\r\n$1\r\na\r\n:1\r\n", "%1\r\n$1\r\na\r\n:1\r\n"},
      {"return {set={a=true}}", "*1\r\n$1\r\na\r\n", "~1\r\n$1\r\na\r\n"},
      {"return redis.status_reply('x')", "+x\r\n", "+x\r\n"},
      {"return redis.error_reply('x')", "-ERR x\r\n", "-ERR x\r\n"},
      {"return redis.error_reply('MY x')", "-MY x\r\n", "-MY x\r\n"},
      {"return print", "-", "-"},
      {"return _G", "*0\r\n", "*0\r\n"},
      {"return redis.call", "$-1\r\n", "_\r\n"},
  };
  for (const auto& one : kCases) {
    const std::string_view two = one.two, three = one.three;
    const bool zero = std::string_view(one.text).find("\\0") != std::string_view::npos;
    const std::string reply = Run(one.text);
    if (two == "-") {
      EXPECT_TRUE(reply.starts_with('-')) << one.text;
    } else if (!zero) {
      EXPECT_EQ(reply, two) << one.text;
      EXPECT_EQ(Run(one.text, {}, 3), three) << one.text;
    } else {
      EXPECT_EQ(reply, std::string("$3\r\na\0b\r\n", 9));
    }
  }
}

// Replies become Lua's values as in Redis, of either protocol.
TEST_F(ScriptTest, RepliesAreValues) {
  const auto seen = [&](const std::string& reply) {
    const char* const text =
        "local r = redis.call('RAW', ARGV[1]) "
        "local function show(v) if type(v) ~= 'table' then return type(v) .. ':' .. tostring(v) "
        "end "
        "local all = {} for k, x in pairs(v) do all[#all + 1] = tostring(k) .. '=' .. show(x) end "
        "table.sort(all) return '{' .. table.concat(all, ' ') .. '}' end return show(r)";
    const std::string out = Run(text, {reply});
    const std::size_t begin = out.find("\r\n") + 2;
    return out.substr(begin, out.size() - begin - 2);
  };
  EXPECT_EQ(seen(":-7\r\n"), "number:-7");
  EXPECT_EQ(seen("$2\r\nab\r\n"), "string:ab");
  EXPECT_EQ(seen("$-1\r\n"), "boolean:false");
  EXPECT_EQ(seen("*-1\r\n"), "boolean:false");
  EXPECT_EQ(seen("+OK\r\n"), "{ok=string:OK}");
  EXPECT_EQ(seen("*2\r\n:1\r\n*1\r\n$0\r\n\r\n"), "{1=number:1 2={1=string:}}");
  EXPECT_EQ(seen("_\r\n"), "nil:nil");
  EXPECT_EQ(seen("#t\r\n"), "boolean:true");
  EXPECT_EQ(seen(",1.5\r\n"), "{double=number:1.5}");
  EXPECT_EQ(seen("(123\r\n"), "{big_number=string:123}");
  EXPECT_EQ(seen("=6\r\ntxt:hi\r\n"), "{verbatim_string={format=string:txt string=string:hi}}");
  EXPECT_EQ(seen("%1\r\n$1\r\na\r\n:2\r\n"), "{map={a=number:2}}");
  EXPECT_EQ(seen("~1\r\n$1\r\na\r\n"), "{set={a=boolean:true}}");
}

TEST_F(ScriptTest, ErrorsSayWhere) {
  const auto of = [](std::string_view text) {
    return fmt::format(" script: {}, on @user_script:1.\r\n", Sha1Hex(text));
  };
  for (const std::string_view text : {"return redis.call('NONE')", "redis.call('NONE') return 1"})
    EXPECT_EQ(Run(text), "-ERR no such command" + of(text));
  EXPECT_EQ(Run("return redis.pcall('NONE')"), "-ERR no such command\r\n");
  EXPECT_EQ(Run("return {pcall(redis.call, 'NONE')}"),
            "*2\r\n$-1\r\n$19\r\nERR no such command\r\n");
  const std::string_view missing = "return missing";
  EXPECT_EQ(Run(missing),
            "-ERR user_script:1: Script attempted to access nonexistent global variable 'missing'" +
                of(missing));
  for (const std::string_view text :
       {"a = 1", "redis = 1", "_G = {}", "redis.call = 1", "cjson.encode = 1", "string.x = 1",
        "getmetatable(_G).__index = 1", "getmetatable('').__index = 1"})
    EXPECT_EQ(Run(text), "-ERR user_script:1: Attempt to modify a readonly table" + of(text));
  for (const std::string_view text : {"rawset(_G, 'a', 1)", "setmetatable(_G, {})",
                                      "table.insert(redis, 1)", "setmetatable(string, nil)"})
    EXPECT_EQ(Run(text), "-ERR Attempt to modify a readonly table" + of(text));
  EXPECT_EQ(Run("return (").substr(0, 66),
            "-ERR Error compiling script (new function): user_script:1: unexpec");
  EXPECT_EQ(Run("return loadstring(string.dump(function() end))"), "$-1\r\n");
  EXPECT_EQ(Run("error({})").substr(0, 18), "-ERR unknown error");
}

// Nothing that a script does is seen by the next one.
TEST_F(ScriptTest, ScriptsAreApart) {
  EXPECT_EQ(Run("return {KEYS[1], ARGV[1], #ARGV}", {"x", "y"}),
            "*3\r\n$3\r\nkey\r\n$1\r\nx\r\n:2\r\n");
  EXPECT_EQ(Run("KEYS[1] = 'changed' cjson.encode_max_depth(1) collectgarbage('stop') return 1"),
            ":1\r\n");
  EXPECT_EQ(Run("return {KEYS[1], #ARGV, cjson.encode({{{}}})}"),
            "*3\r\n$3\r\nkey\r\n:0\r\n$6\r\n[[{}]]\r\n");
  for (const char* name : {"io", "debug", "require", "package", "dofile", "print", "getfenv"})
    EXPECT_TRUE(
        Run(fmt::format("return {}", name)).starts_with("-ERR user_script:1: Script attem"));
  EXPECT_EQ(Run("return type(os.clock) .. type(os.execute)"), "$11\r\nfunctionnil\r\n");
  EXPECT_EQ(Run("math.randomseed(10) return tostring(math.random())"),
            Run("math.randomseed(10)  return tostring(math.random())"));
}

// Whatever it catches, a script that does not end is ended.
TEST_F(ScriptTest, EndlessScriptsEnd) {
  for (const char* text : {
           "while true do end",
           "while true do pcall(function() while true do end end) end",
           "local f f = function() return xpcall(f, f) end while true do f() end",
           "while true do coroutine.wrap(function() for i = 1, 900 do end end)() end",
           "local c = coroutine.wrap(function() while true do end end) while true do pcall(c) end",
           "while true do redis.pcall('NONE') end",
           "while true do string.rep('', 1e9) table.sort({3, 1, 2}) end",
           "return string.find(string.rep('a', 30000), '.-.-.-.-.-b')",
           "return string.find(string.rep('a', 100000), string.rep('a*', 100) .. 'b')",
           "local t = {} for i = 1, 60 do t = {t, t} end return t",
           "local t = {} for i = 1, 60 do t = {t, t} end return cjson.encode(t)",
           "local t = {} for i = 1, 1e5 do t[i] = i end while true do table.insert(t, 1, 0) end",
           "local t = {} for i = 1, 1e5 do t[i] = {} end while true do collectgarbage() end",
           "redis.call('END') return 1",
           "pcall(redis.call, 'END') return 1",
       }) {
    EXPECT_EQ(Run(text), "<ended>") << text;
    EXPECT_EQ(Run("return 1"), ":1\r\n") << "after " << text;
  }
  EXPECT_LE(taken.steps, 1000u);
}

// No library function outlasts the step limit within one call.
TEST_F(ScriptTest, LongLibraryCallsEnd) {
  const std::string prelude =
      "local s, t = string.rep('0', 2^20), {} for i = 1, 7000 do t[i] = s end ";
  for (const char* call : {
           "table.sort(t)",
           "table.insert({}, -2^31 + 1, 1)",
           "string.gfind(string.rep('a', 30000), '.-.-.-.-.-b')()",
           "math.max(unpack(t))",
           "string.char(unpack(t))",
           "string.format(string.rep('%d', 7000), unpack(t))",
           "bit.bor(unpack(t))",
           "redis.pcall(unpack(t))",
           "string.gsub(s, '', string.rep('%0', 2^20))",
           "cjson.encode_sparse_array(false, 0) cjson.encode({[2^31 - 1] = 1})",
           "for i = 1, #t do t[i] = {ok = s} end return t",
       }) {
    EXPECT_EQ(Run(prelude + call).substr(0, 80), "<ended>") << call;
    EXPECT_EQ(host.calls, 0) << call;
  }
  EXPECT_EQ(Run("local t = {} for i = 1, 1e5 do t[i] = i * 7919 % 100003 end table.sort(t) "
                "return t[1] < t[2]"),
            ":1\r\n");
}

// Where single instructions or callbacks can be slow, the clock is read often enough to end the
// script. Here each reading takes 1 ms, and all scripts are far below the step limit.
TEST_F(ScriptTest, SlowInstructionsAreTimed) {
  int readings = 0;
  Interpreter slow([&] { return Instant{} + ++readings * Duration(1ms); });
  const auto ends = [&](const std::string& text) {
    std::string out;
    Reply reply(out);
    return slow.Execute({.sha1 = slow.Keep(text, reply)}, host, reply).ended;
  };
  const std::string fill = "local t = {} for i = 1, 1000 do t[i] = i end ";
  const std::string loop = "for i = 1, 5000 do local less = s < 'a' end";
  EXPECT_FALSE(ends(fill + "local s = 'x' " + loop));
  EXPECT_TRUE(ends("local s = string.rep('x', 2^23) " + loop));
  EXPECT_TRUE(ends("local s = 'x' coroutine.wrap(function() " + loop + " end)()"));
  for (const char* function : {"sort", "foreach", "foreachi"}) {
    EXPECT_TRUE(ends(fmt::format("{} table.{}(t, redis.debug)", fill, function))) << function;
  }
  EXPECT_TRUE(ends("loadstring(string.rep(' ', 2^19))"));
  std::string out;
  Reply reply(out);
  EXPECT_EQ(slow.Keep(std::string(1u << 19, ' '), reply), "");
  EXPECT_TRUE(out.contains("takes too long to compile")) << out;
}

// What steps do not measure is measured in time.
TEST_F(ScriptTest, SlowScriptsEnd) {
  int looks = 0;
  Interpreter slow([&] { return Instant{} + ++looks * Duration(10ms); });
  std::string out;
  Reply reply(out);
  const std::string sha1 = slow.Keep("for i = 1, 1e6 do end return 1", reply);
  EXPECT_TRUE(slow.Execute({.sha1 = sha1}, host, reply).ended);
}

TEST_F(ScriptTest, MemoryIsBounded) {
  for (const char* text : {
           "return #string.rep('x', 2^31)",
           "local s = 'x' while true do s = s .. s end",
           "local t = {} for i = 1, 1e7 do t[i] = {} end",
           "local s = string.rep('x', 2^24) local t = {} for i = 1, 9 do t[i] = s .. i end",
           "return cjson.encode({string.rep('\\n', 2^24), string.rep('\\n', 2^24 + 1)})",
       }) {
    const std::string reply = Run(text);
    const bool refused = reply.find("not enough memory") != reply.npos || reply == "<ended>";
    EXPECT_TRUE(refused) << text << " -> " << reply.substr(0, 200);
    EXPECT_EQ(Run("return 1"), ":1\r\n") << "after " << text;
  }
}

// Nesting uses the machine's stack: it has a bound everywhere.
TEST_F(ScriptTest, NestingIsBounded) {
  EXPECT_TRUE(Run("local a = {} a[1] = a return a").ends_with("-ERR reached lua stack limit\r\n"));
  for (const char* text : {
           "return cjson.decode(string.rep('[', 1e6))",
           "cjson.decode_max_depth(1e9) return cjson.decode(string.rep('[', 1e6))",
           "cjson.encode_max_depth(1e9) local t = {} for i = 1, 1e5 do t = {t} end "
           "return cjson.encode(t)",
           "return cmsgpack.unpack(string.rep(string.char(0x91), 1e6))",
           "return string.find(string.rep('a', 1e5), string.rep('a?', 1e5))",
           "return string.find('a', string.rep('(', 1e5))",
           "return loadstring(string.rep('(', 1e5))()",
           "local function f() return 1 + f() end return f()",
           "local t = setmetatable({}, {}) getmetatable(t).__index = function(_, k) return t[k] "
           "end "
           "return t.x",
       }) {
    EXPECT_TRUE(Run(text).starts_with("-ERR")) << text;
  }
}

TEST_F(ScriptTest, ScriptsAreKeptUpToABound) {
  std::string out;
  Reply reply(out);
  const std::string first = interpreter.Keep("return 'first'", reply);
  for (std::size_t i = 0; i < kKeptMax; ++i) {
    EXPECT_TRUE(interpreter.Keeps(first));
    if (i == kKeptMax / 2) EXPECT_EQ(interpreter.Keep("return 'first'", reply), first);
    interpreter.Keep(fmt::format("return {}", i), reply);
  }
  EXPECT_TRUE(interpreter.Keeps(first));
  EXPECT_FALSE(interpreter.Keeps(Sha1Hex("return 0")));
  interpreter.Forget();
  EXPECT_FALSE(interpreter.Keeps(first));
  EXPECT_EQ(Run(std::string(kTextMax + 1, ' ')), "-ERR a script may have 1048576 bytes\r\n");
}

TEST_F(ScriptTest, FirstLines) {
  EXPECT_EQ(Run("#!lua flags=no-writes\nreturn 1"), ":1\r\n");
  EXPECT_FALSE(interpreter.DeclaredBy(Sha1Hex("#!lua flags=no-writes\nreturn 1")).writes);
  EXPECT_EQ(Run("#!lua"), "-ERR Invalid script shebang\r\n");
  EXPECT_EQ(Run("#!perl\n"), "-ERR Unexpected engine in script shebang: #!perl\r\n");
  EXPECT_EQ(Run("#!lua flags=x\n"), "-ERR Unexpected flag in script shebang: x\r\n");
  EXPECT_EQ(Run("#!lua x=1\n"), "-ERR Unknown lua shebang option: x=1\r\n");
}

// A library says once what it has; each call of a function finds its variables as they were then.
TEST_F(ScriptTest, LibrariesRegisterFunctions) {
  const std::string_view text =
      "#!lua name=lib\nlocal n = 0 redis.log(redis.LOG_NOTICE, 'read')\n"
      "redis.register_function('count', function(keys, args) n = n + #args return {n, keys[1]} end)"
      "redis.register_function{function_name='get', flags={'no-writes', 'allow-stale'}, "
      "description='d', callback=function(keys) return redis.call('GET', keys[1]) end}";
  std::string out;
  Reply reply(out);
  std::uint64_t steps = 0;
  const auto library = interpreter.KeepLibrary(text, host, steps, reply);
  ASSERT_TRUE(library.has_value()) << out;
  EXPECT_EQ(library->name, "lib");
  ASSERT_EQ(library->functions.size(), 2u);
  EXPECT_EQ(library->functions[1].description, "d");
  EXPECT_EQ(library->functions[1].flags, kNoWrites | FlagOf("allow-stale"));
  const std::string_view key = "key", arguments[] = {"a", "b"};
  const auto call = [&](const std::string& function) {
    out.clear();
    interpreter.Execute(
        {.sha1 = library->id, .function = function, .keys = {&key, 1}, .arguments = arguments},
        host, reply);
    return out;
  };
  host.strings["key"] = "value";
  EXPECT_EQ(call("count"), "*2\r\n:2\r\n$3\r\nkey\r\n");
  EXPECT_EQ(call("count"), "*2\r\n:2\r\n$3\r\nkey\r\n");
  EXPECT_EQ(call("get"), "$5\r\nvalue\r\n");
  EXPECT_EQ(host.logged, std::vector<std::string>{"2 read"});
  EXPECT_TRUE(Run("return redis.register_function").starts_with("$-1"));
}

TEST_F(ScriptTest, EndlessLibrariesEnd) {
  std::string out;
  Reply reply(out);
  std::uint64_t steps = 0;
  EXPECT_FALSE(interpreter.KeepLibrary("#!lua name=l\nwhile true do end", host, steps, reply));
  EXPECT_EQ(out, "-ERR Error registering functions: FUNCTION LOAD timeout\r\n");
  const std::string many =
      "#!lua name=l\nfor i = 1, 1e6 do redis.register_function('f' .. i, function() end) end";
  steps = 0;
  EXPECT_FALSE(interpreter.KeepLibrary(many, host, steps, reply));
  EXPECT_EQ(Run("return 1"), ":1\r\n");
}

TEST_F(ScriptTest, Logs) {
  EXPECT_EQ(Run("redis.log(redis.LOG_WARNING, 'a', 1)"), "$-1\r\n");
  EXPECT_EQ(host.logged, std::vector<std::string>{"3 a 1"});
  Run("local s, t = string.rep('x', 2^20), {} for i = 1, 7000 do t[i] = s end "
      "redis.log(redis.LOG_WARNING, unpack(t))");
  EXPECT_EQ(host.logged.back(), "3 " + std::string(1024, 'x'));
}

}  // namespace
}  // namespace coterie::redis::scripts
