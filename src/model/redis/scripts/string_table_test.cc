#include "model/redis/scripts/string_table.h"

#include <gtest/gtest.h>

namespace coterie::redis::scripts {
namespace {

class StringTable : public testing::Test {
 protected:
  StringTable() { luaL_openlibs(lua); }
  ~StringTable() override { lua_close(lua); }
  void RunLua(const char* text) { ASSERT_EQ(luaL_dostring(lua, text), 0) << lua_tostring(lua, -1); }

  lua_State* const lua = luaL_newstate();
};

TEST_F(StringTable, SimilarStringsHaveShortChains) {
  ASSERT_TRUE(HasExpectedLayout(lua));
  RunLua(R"(kept = {}
    for _, padding in ipairs{27, 28, 60, 200, 1020, 1021, 3000} do
      local same = string.rep('x', padding)
      for i = 1000, 2999 do kept[i .. same], kept[same .. i] = true, true end
    end)");
  EXPECT_LE(LongestStringChain(lua), 16U);
}

// Strings die and are created again in every phase of the collector.
TEST_F(StringTable, EqualStringsStayOneWhileTheCollectorRuns) {
  RunLua(R"(collectgarbage('setpause', 100)
    local same, kept = string.rep('x', 60), {}
    for _ = 1, 100000 do
      local slot, number = math.random(300), math.random(2000)
      local old = kept[slot]
      assert(old == nil or rawequal(old.text, old.number .. same))
      kept[slot] = {number = number, text = number .. same}
    end)");
}

}  // namespace
}  // namespace coterie::redis::scripts
