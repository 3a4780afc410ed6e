#pragma once

// Internal to this module.

#include <algorithm>
#include <climits>
#include <cmath>
#include <cstdint>
#include <vector>

#include "model/redis/scripts/machine.h"

namespace coterie::redis::scripts {

/// The keys of a table, summed up for the choice between an array and a map.
struct KeyCensus {
  int keys = 0;
  int indexes = 0;  ///< keys that are whole numbers from 1 to INT_MAX
  int last_index = 0;
};

/// Visits the value on top of the stack and, depth first, the contents of each table that the
/// caller enters. It does not recurse, and charges the script for every value.
class ValueCursor {
 public:
  enum class Role : std::uint8_t { kRoot, kElement, kKey, kMember, kArrayEnd, kMapEnd };

  explicit ValueCursor(lua_State* lua) : lua_(lua), root_(lua_gettop(lua)) {}

  /// Puts the next value on top of the stack, or reports the end of a table. After the last it pops
  /// the root and returns false.
  bool Next() {
    Tick(lua_, role_ == Role::kKey ? 0 : 1);
    if (!started_) return started_ = true;
    if (tables_.empty()) {
      lua_settop(lua_, root_ - 1);
      return false;
    }
    Table& table = tables_.back();
    first_ = ++table.visited == 1;
    role_ = table.elements == kMap ? NextOfMap(table) : NextOfArray(table);
    if (role_ == Role::kArrayEnd || role_ == Role::kMapEnd) tables_.pop_back();
    return true;
  }

  Role role() const { return role_; }
  /// Whether the value is the first element or key of its table.
  bool first() const { return first_; }
  /// How many tables enclose the value.
  int depth() const { return static_cast<int>(tables_.size()); }

  // For a value that is a table. The stack must have room for four more values.
  KeyCensus CountKeys() const {
    KeyCensus census;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1), ++census.keys) {
      Tick(lua_, 0);
      const double key = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      if (key < 1 || key > INT_MAX || key != std::trunc(key)) continue;
      ++census.indexes;
      census.last_index = std::max(census.last_index, static_cast<int>(key));
    }
    return census;
  }
  /// Goes on with the values at 1 to `elements`, nil included.
  void EnterArray(int elements) { tables_.push_back({lua_gettop(lua_), elements}); }
  /// Goes on with each key and its value.
  void EnterMap() { tables_.push_back({lua_gettop(lua_), kMap}); }

 private:
  static constexpr int kMap = -1;
  struct Table {
    int slot = 0;  ///< on the stack; the current key and value of a map follow it
    int elements = 0;
    std::int64_t visited = 0;
  };

  Role NextOfArray(const Table& table) {
    lua_settop(lua_, table.slot);
    if (table.visited > table.elements) return Role::kArrayEnd;
    lua_rawgeti(lua_, table.slot, static_cast<int>(table.visited));
    return Role::kElement;
  }
  Role NextOfMap(const Table& table) {
    if (table.visited % 2 == 0) {
      lua_settop(lua_, table.slot + 2);
      return Role::kMember;
    }
    lua_settop(lua_, table.slot + 1);  // the previous key, or a new nil
    if (lua_next(lua_, table.slot) == 0) return Role::kMapEnd;
    lua_pushvalue(lua_, -2);
    return Role::kKey;
  }

  lua_State* const lua_;
  const int root_;
  std::vector<Table> tables_;
  Role role_ = Role::kRoot;
  bool started_ = false;
  bool first_ = true;
};

}  // namespace coterie::redis::scripts
