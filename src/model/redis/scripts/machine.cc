#include "model/redis/scripts/machine.h"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <limits>

namespace coterie::redis::scripts {
namespace {

void CheckLimits(lua_State* lua, Machine& machine) {
  machine.ticks = 0;
  const bool over = machine.ended || machine.steps > machine.steps_max ||
                    machine.now() - machine.began > machine.time_max;
  if (over) End(lua);
}

void OnCount(lua_State* lua, lua_Debug*) {
  Take(lua, static_cast<std::uint64_t>(lua_gethookcount(lua)));
}

/// Keeps the bytes that instructions can read between two checks near kMemoryMax.
void ShortenInterval(Machine& machine, std::size_t block_size) {
  if (block_size * static_cast<std::size_t>(machine.interval) <= kMemoryMax) return;
  // Powers of two: each change restarts Lua's count, so there must be few.
  const auto fitting = static_cast<int>(std::bit_floor(kMemoryMax / block_size));
  const int interval = std::max(fitting, Machine::kIntervalMin);
  if (interval == machine.interval) return;
  machine.interval = interval;
  // lua_sethook may be called at any moment, even from a signal handler.
  if (machine.thread != nullptr && !machine.ended) CountSteps(machine.thread);
}

}  // namespace

Machine& MachineOf(lua_State* lua) {
  void* machine = nullptr;
  lua_getallocf(lua, &machine);
  return *static_cast<Machine*>(machine);
}

void* Allocate(void* of, void* block, std::size_t old_size, std::size_t size) {
  Machine& machine = *static_cast<Machine*>(of);
  if (size == 0) {
    std::free(block);
    machine.memory -= old_size;
    return nullptr;
  }
  const bool grows = size > old_size;
  if (grows && machine.memory + (size - old_size) > machine.memory_max) return nullptr;
  void* const moved = std::realloc(block, size);
  if (moved == nullptr) return nullptr;
  machine.memory = machine.memory - old_size + size;
  if (grows) ShortenInterval(machine, size);
  return moved;
}

void CountSteps(lua_State* lua) {
  Machine& machine = MachineOf(lua);
  machine.thread = lua;
  lua_sethook(lua, OnCount, LUA_MASKCOUNT, machine.interval);
}

void CountStepsClosely(lua_State* coroutine) {
  lua_sethook(coroutine, OnCount, LUA_MASKCOUNT, Machine::kIntervalMin);
}

void End(lua_State* lua) {
  MachineOf(lua).ended = true;
  lua_sethook(lua, OnCount, LUA_MASKCOUNT, 1);
  Raise(lua, "the script is ended");
}

void Take(lua_State* lua, std::uint64_t steps) {
  Machine& machine = MachineOf(lua);
  if (machine.host == nullptr || steps == 0) return;
  machine.steps += steps;
  CheckLimits(lua, machine);
}

void Tick(lua_State* lua, std::uint64_t steps) {
  Machine& machine = MachineOf(lua);
  if (machine.host == nullptr) return;
  machine.steps += steps;
  if (++machine.ticks >= machine.interval || machine.steps > machine.steps_max || machine.ended) {
    CheckLimits(lua, machine);
  }
}

bool IsReadOnly(lua_State* lua, int index) {
  const void* const table = lua_topointer(lua, index);
  const auto& all = MachineOf(lua).read_only;
  return table != nullptr && std::ranges::find(all, table) != all.end();
}

int Raise(lua_State* lua, const char* message) {
  lua_pushstring(lua, message);
  return lua_error(lua);
}

int RaiseReadOnly(lua_State* lua) { return Raise(lua, "Attempt to modify a readonly table"); }

std::string_view TextAt(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* const text = luaL_checklstring(lua, index, &size);
  return {text, size};
}

void PushText(lua_State* lua, std::string_view text) {
  lua_pushlstring(lua, text.data(), text.size());
}

std::int64_t ToInteger(double number) {
  constexpr double kEnd = 9223372036854775808.0;  // 2^63
  if (number >= -kEnd && number < kEnd) return static_cast<std::int64_t>(number);
  return std::numeric_limits<std::int64_t>::min();
}

}  // namespace coterie::redis::scripts
