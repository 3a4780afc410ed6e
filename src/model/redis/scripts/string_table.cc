#include "model/redis/scripts/string_table.h"

#include <xxhash.h>

#include <algorithm>
#include <cstdint>
#include <ranges>
#include <span>
#include <string_view>

namespace coterie::redis::scripts {

// The package has no headers for Lua's internals. These are the first fields of three structures of
// its final release.
static_assert(std::string_view(LUA_RELEASE) == "Lua 5.1.5");

struct InternedString {
  InternedString* next_in_chain;
  std::uint8_t type;
  std::uint8_t color;
  std::uint8_t keyword;
  std::uint32_t hash;
  std::size_t length;

  std::string_view text() const { return {reinterpret_cast<const char*>(this + 1), length}; }
};

namespace {

struct LuaHeap {
  InternedString** chains;
  std::uint32_t strings;
  std::uint32_t chain_count;  ///< a power of two
  lua_Alloc allocate;
  void* allocator_argument;
  std::uint8_t live_color;

  InternedString*& ChainOf(std::uint32_t hash) const { return chains[hash & (chain_count - 1)]; }
};

struct LuaThread {
  void* next_object;
  std::uint8_t type;
  void* stack_top;
  void* stack_base;
  LuaHeap* heap;
};

/// Lua hashes all bytes of a shorter string.
constexpr std::size_t kSampledFromBytes = 32;
/// Up to this length the hash is that of Redis, so that `pairs` passes keys in the same order.
constexpr std::size_t kRedisHashBytesMax = 1024;
/// The collector's two colors of unvisited objects. They take turns as that of dead ones.
constexpr unsigned kWhiteColors = 3;

LuaHeap& HeapOf(lua_State* lua) { return *reinterpret_cast<LuaThread*>(lua)->heap; }

std::uint32_t HashAllBytes(std::string_view text) {
  if (text.size() > kRedisHashBytesMax) {
    return static_cast<std::uint32_t>(XXH3_64bits(text.data(), text.size()));
  }
  auto hash = static_cast<std::uint32_t>(text.size());
  for (const char byte : std::views::reverse(text)) {
    hash ^= (hash * 32) + (hash / 4) + static_cast<unsigned char>(byte);
  }
  return hash;
}

void MoveToChain(LuaHeap& heap, InternedString* string, std::uint32_t hash) {
  InternedString** link = &heap.ChainOf(string->hash);
  while (*link != string) link = &(*link)->next_in_chain;
  *link = string->next_in_chain;
  string->hash = hash;
  string->next_in_chain = heap.ChainOf(hash);
  heap.ChainOf(hash) = string;
}

}  // namespace

// The linker's names for luaS_newlstr and its wrapper; see --wrap in CMakeLists.txt.
InternedString* InternBySample(lua_State* lua, const char* bytes,
                               std::size_t length) asm("__real__Z12luaS_newlstrP9lua_StatePKcm");
InternedString* InternByAllBytes(lua_State* lua, const char* bytes,
                                 std::size_t length) asm("__wrap__Z12luaS_newlstrP9lua_StatePKcm");

InternedString* InternByAllBytes(lua_State* lua, const char* bytes, std::size_t length) {
  if (length < kSampledFromBytes) return InternBySample(lua, bytes, length);
  const std::string_view text(bytes, length);
  const std::uint32_t hash = HashAllBytes(text);
  LuaHeap& heap = HeapOf(lua);
  for (InternedString* known = heap.ChainOf(hash); known != nullptr; known = known->next_in_chain) {
    if (known->hash != hash || known->text() != text) continue;
    // The collector may have found it dead, and must not free it now.
    if ((known->color & kWhiteColors & ~heap.live_color) != 0) known->color ^= kWhiteColors;
    return known;
  }
  // No chain has it, so Lua creates it. A new string has the live color, so it may move to a chain
  // on either side of a sweep in progress.
  InternedString* const created = InternBySample(lua, bytes, length);
  MoveToChain(heap, created, hash);
  return created;
}

bool HasExpectedLayout(lua_State* lua) {
  void* argument = nullptr;
  const lua_Alloc allocate = lua_getallocf(lua, &argument);
  return HeapOf(lua).allocate == allocate && HeapOf(lua).allocator_argument == argument;
}

std::size_t LongestStringChain(lua_State* lua) {
  std::size_t longest = 0;
  for (const InternedString* string : std::span(HeapOf(lua).chains, HeapOf(lua).chain_count)) {
    std::size_t length = 0;
    for (; string != nullptr; string = string->next_in_chain) ++length;
    longest = std::max(longest, length);
  }
  return longest;
}

}  // namespace coterie::redis::scripts
