#include <fmt/format.h>

#include <lua.hpp>
#include <string>

#include "base/random.h"
#include "model/redis/scripts/testing/fixture.h"

namespace coterie::redis::scripts {
namespace {

/// Lua as it comes, for what is replaced here.
class PlainLua {
 public:
  PlainLua() { luaL_openlibs(lua_); }
  ~PlainLua() { lua_close(lua_); }
  PlainLua(const PlainLua&) = delete;
  std::string Run(const char* text, const std::vector<std::string>& arguments) {
    lua_newtable(lua_);
    for (std::size_t i = 0; i < arguments.size(); ++i) {
      lua_pushlstring(lua_, arguments[i].data(), arguments[i].size());
      lua_rawseti(lua_, -2, static_cast<int>(i + 1));
    }
    lua_setglobal(lua_, "ARGV");
    if (luaL_dostring(lua_, text) != 0) ADD_FAILURE() << lua_tostring(lua_, -1);
    std::size_t size = 0;
    const char* const result = lua_tolstring(lua_, -1, &size);
    std::string out(result, size);
    lua_settop(lua_, 0);
    return fmt::format("${}\r\n{}\r\n", out.size(), out);
  }

 private:
  lua_State* const lua_ = luaL_newstate();
};

// Our patterns are Lua's: the same matches, captures and errors, for whatever patterns.
TEST_F(ScriptTest, PatternsAreLuas) {
  constexpr const char* kText =
      "local function show(...) local t = {...} for i = 1, select('#', ...) do "
      "t[i] = tostring(t[i]) end return table.concat(t, ',') end "
      "local s, p, from = ARGV[1], ARGV[2], tonumber(ARGV[3]) "
      "local all = {} "
      "pcall(function() for a, b in string.gmatch(s, p) do all[#all + 1] = show(a, b) end end) "
      "return table.concat({show(pcall(string.find, s, p, from)), "
      "show(pcall(string.match, s, p, from)), show(pcall(string.find, s, p, from, true)), "
      "show(pcall(string.gsub, s, p, '<%0>')), show(pcall(string.gsub, s, p, '%1', 2)), "
      "show(pcall(string.gsub, s, p, {a = 1, b = false})), "
      "show(pcall(string.gsub, s, p, function(x) return x ~= 'a' and x end)), "
      "table.concat(all, ';')}, '|')";
  constexpr const char* kParts[] = {
      "a",      "b",    ".",    "%w",    "%A",   "%d",     "[ab]", "[^a]", "[0-9]", "%1",
      "*",      "-",    "+",    "?",     "(",    ")",      "()",   "^",    "$",     "%b()",
      "%f[%w]", "%",    "[",    "]",     "%s",   "[%d-]",  "%z",   "%2",   "%0",    "%b",
      "%f",     "(.-)", "(a*)", "[]-a]", "[^]]", "[ -%%]", "%p",   "%C",   "%-",    "%baa"};
  constexpr std::string_view kLetters("ab01 ()\0-", 9);
  PlainLua plain;
  Random random(5);
  for (int i = 0; i < 20'000; ++i) {
    std::string text, pattern;
    for (std::uint64_t n = random.Below(9); n > 0; --n) text += kLetters[random.Below(9)];
    for (std::uint64_t n = random.Below(7); n > 0; --n)
      pattern += kParts[random.Below(std::size(kParts))];
    const std::vector<std::string> arguments = {text, pattern,
                                                std::to_string(random.Between(-5, 9))};
    ASSERT_EQ(Run(kText, arguments), plain.Run(kText, arguments))
        << "'" << text << "' and '" << pattern << "' from " << arguments[2];
  }
}

// Every escape stands for the same bytes as in Lua, in a set and outside.
TEST_F(ScriptTest, ClassesAreLuas) {
  constexpr const char* kText =
      "local all, out = '', {} for c = 0, 255 do all = all .. string.char(c) end "
      "for _, form in ipairs({'%%%s', '[^%%%s]', '[a-%s]'}) do "
      "out[#out + 1] = select(2, pcall(string.gsub, all, form:format(ARGV[1]), '%')) end "
      "return table.concat(out)";
  PlainLua plain;
  for (int byte = 1; byte < 256; ++byte) {
    const std::vector<std::string> arguments = {std::string(1, static_cast<char>(byte))};
    ASSERT_EQ(Run(kText, arguments), plain.Run(kText, arguments)) << byte;
  }
}

// What was packed is what is unpacked.
TEST_F(ScriptTest, RoundTrips) {
  EXPECT_EQ(Run(R"(
    local values = {0, 1, -1, 127, 128, 255, 256, -32, -33, -128, -129, 65535, 65536, -32768,
        -32769,
        2^31, -2^31, 2^32, -2^31 - 1, 2^53, -2^53, 0.5, 0.1, -1e300, '', 'x', string.rep('y', 31),
        string.rep('y', 32), string.rep('z', 255), string.rep('z', 256), string.rep('w', 70000),
        true, false, '\0\r\n"\\/\127é'}
    for _, value in ipairs(values) do
      assert(cmsgpack.unpack(cmsgpack.pack(value)) == value, tostring(value))
      if type(value) ~= 'number' or value == math.floor(value) and math.abs(value) < 2^46 then
        assert(cjson.decode(cjson.encode(value)) == value, tostring(value))
      end
    end
    local big = {}
    for i = 1, 70000 do big[i] = i end
    assert(#cmsgpack.unpack(cmsgpack.pack(big)) == 70000)
    local map = cmsgpack.unpack(cmsgpack.pack({a = {1, 2, {b = 3}}}))
    assert(map.a[3].b == 3)
    assert(struct.pack('>hbi4', 258, -1, 3) == '\1\2\255\0\0\0\3')
    for _, order in ipairs({'<', '>', '!4<', '!8>'}) do
      local format = order .. 'bBhHlLiI i3 I5 f d s c3 x c0'
      local packed = struct.pack(format, -1, 255, -2, 65535, -3, 4, -5, 6, -7, 8, 0.5, 0.1, 'str',
          'abc', 'all')
      local back = {struct.unpack(order .. 'bBhHlLiI i3 I5 f d s c3 x', packed)}
      assert(table.concat(back, ',', 1, 12) == '-1,255,-2,65535,-3,4,-5,6,-7,8,0.5,0.1')
      assert(back[13] == 'str' and back[14] == 'abc' and packed:sub(back[15]) == 'all')
    end
    assert(struct.size('!4 b i4') == 8)
    return 'good')"),
            "$4\r\ngood\r\n");
}

// Known values of the libraries that Redis brings.
TEST_F(ScriptTest, LibrariesAnswerAsRedisDoes) {
  const struct {
    const char* expression;
    const char* value;
  } kCases[] = {
      {"cjson.encode({1, 2, {a = 'x/y'}})", R"([1,2,{"a":"x\/y"}])"},
      {"cjson.encode({})", "{}"},
      {"cjson.encode({[1] = 1, [3] = 3})", "[1,null,3]"},
      {"cjson.encode(cjson.null)", "null"},
      {"cjson.encode(1/3)", "0.33333333333333"},
      {"cjson.encode('\\1\\127')", R"("\u0001\u007f")"},
      {"cjson.encode({[1.5] = 1})", R"({"1.5":1})"},
      {"table.concat(cjson.decode('[0.0, -5e3, -1, 0.3e-3, 1023.2, 0e10]'), ' ')",
       "0 -5000 -1 0.0003 1023.2 0"},
      {"cjson.decode('\"\\\\u00e9\\\\ud83d\\\\ude00\"')", "é😀"},
      {"select(2, pcall(cjson.decode, '[1,]'))",
       "Expected value but found T_ARR_END at character 4"},
      {"select(2, pcall(cjson.decode, '{\"a\" 1}'))",
       "Expected colon but found T_NUMBER at character 6"},
      {"select(2, pcall(cjson.decode, 'nope'))",
       "Expected value but found invalid token at character 1"},
      {"select(2, pcall(cjson.encode, {[1] = 1, [100] = 1}))",
       "Cannot serialise table: excessively sparse array"},
      {"select(2, pcall(cjson.encode, print == nil))", ""},
      {"select(2, pcall(cjson.encode, redis.call))",
       "Cannot serialise function: type not supported"},
      {"select(2, pcall(cmsgpack.unpack, string.char(0x92, 1)))", "Missing bytes in input."},
      {"select(2, pcall(cmsgpack.unpack, string.char(0xc1)))", "Bad data format in input."},
      {"select(2, pcall(struct.unpack, '>I4', 'abc'))",
       "bad argument #2 to '?' (data string too short)"},
      {"bit.tohex(65535, -2147483648)", "0000FFFF"},
      {"tostring(bit.bxor(1, 2))", "3"},
  };
  for (const auto& one : kCases) {
    const std::string value = one.value;
    if (value.empty()) continue;
    EXPECT_EQ(Run(fmt::format("return {}", one.expression)),
              fmt::format("${}\r\n{}\r\n", value.size(), value))
        << one.expression;
  }
  EXPECT_EQ(
      Run("local a = {x = nil, y = 5} local b = {x = a} a.x = b "
          "return (cmsgpack.pack(a):gsub('.', function(c) return ('%02x'):format(c:byte()) end))"),
      "$146\r\n82a17905a17881a17882a17905a17881a17882a17905a17881a17882a17905a17881a17882a17905"
      "a17881a17882a17905a17881a17882a17905a17881a17882a17905a17881a178c0\r\n");
}

}  // namespace
}  // namespace coterie::redis::scripts
