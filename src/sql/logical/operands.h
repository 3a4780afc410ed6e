#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>
#include "sql/catalog/catalog.h"
#include "sql/expr/expression.h"

// What the nodes of a logical plan and the steps of an executable plan have in common.

namespace coterie::sql {

/// None, or one that all conditions are joined to.
using Condition = std::vector<ExprPtr>;

/// Places of a wide row, from the first on, `count` of them.
struct Places {
  int first = 0;
  int count = 0;
};

/// Which rows a join gives. Those of kSemi and kAnti have only the left side's values, and those of
/// kRightSemi and kRightAnti only the right side's.
enum class JoinKind : std::uint8_t {
  kInner,
  kLeft,  ///< also the rows of the left side that match none
  kFull,
  kSemi,  ///< each row of the left side that matches any, once
  kAnti,  ///< each that matches none
  // The same with the sides exchanged. Only a HashJoin has these.
  kRight,
  kRightSemi,
  kRightAnti,
};

struct SortKey {
  int column = 0;  ///< of the rows that are sorted
  Oid type = 0;
  bool descending = false;
  bool nulls_first = false;
};

struct UserAggregate;

struct AggregateCall {
  FunctionCall call{};
  std::vector<ExprPtr> arguments{};  ///< and behind them what its order needs
  std::size_t own = 0;               ///< so many are the aggregate's
  std::vector<SortKey> order{};      ///< of `arguments`
  bool distinct = false;
  Condition filter{};
  int place = 0;
  std::shared_ptr<const UserAggregate> user{};  ///< owns call.aggregate; null: that is built in
  /// With `distinct`: the positions of the arguments that tell rows apart; empty: the own ones.
  std::vector<std::size_t> distinct_by{};
};

/// GROUPING: a number with a bit for each of some keys, set where that does not count.
struct GroupingCall {
  int place = 0;
  std::vector<std::size_t> keys{};  ///< the last one's bit is the lowest
};

struct WindowFrame {
  enum class Unit : std::uint8_t { kRows, kRange, kGroups } unit = Unit::kRange;
  enum class Bound : std::uint8_t {
    kUnboundedPreceding,
    kPreceding,
    kCurrent,
    kFollowing,
    kUnboundedFollowing
  };
  Bound begin = Bound::kUnboundedPreceding;
  Bound end = Bound::kCurrent;
  ExprPtr begin_offset{};
  ExprPtr end_offset{};
  /// RANGE with offsets: what the order's only key is, as the frame's ends are told. `begin_offset`
  /// and `end_offset` are then where it begins and ends, or NULL for an invalid offset.
  ExprPtr value{};
  enum class Exclusion : std::uint8_t { kNone, kCurrentRow, kGroup, kTies } exclusion{};
};

struct WindowCall {
  std::string name{};   ///< of one that is no aggregate
  FunctionCall call{};  ///< else
  std::vector<ExprPtr> arguments{};
  Condition filter{};
  WindowFrame frame{};
  int place = 0;
  std::shared_ptr<const UserAggregate> user{};  ///< owns call.aggregate; null: that is built in
};

enum class SetOperationKind : std::uint8_t { kUnion, kIntersect, kExcept };

}  // namespace coterie::sql
