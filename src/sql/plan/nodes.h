#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/plan/plan.h"

/// The steps that plans are made of. Their cursors are in run/, their texts in explain.cc.
namespace coterie::sql {

/// What every step says of itself.
#define COT_PLAN_STEP                                                                          \
  std::unique_ptr<Cursor> OpenCursor(Execution& execution, const Frame& frame) const override; \
  std::string Title() const override;                                                          \
  std::vector<std::string> Details() const override;                                           \
  std::vector<const Plan*> Inner() const override

/// None, or one that all conditions are joined to.
using Condition = std::vector<ExprPtr>;

/// Places of a wide row, from the first on, `count` of them.
struct Places {
  int first = 0;
  int count = 0;
};

// Steps whose rows are wide.

/// The row that it is opened with.
struct OneRow final : Plan {
  Condition condition{};
  COT_PLAN_STEP;
};

/// A table of pg_catalog.
struct SystemScan final : Plan {
  TablePtr table;
  Places places{};
  Condition condition{};
  COT_PLAN_STEP;
};

/// A query in FROM.
struct QueryScan final : Plan {
  PlanPtr query;
  Places places{};
  Condition condition{};
  std::string alias{};
  COT_PLAN_STEP;
};

/// Functions in FROM, side by side: rows of the shorter ones are filled up with NULLs.
struct FunctionScan final : Plan {
  std::vector<ExprPtr> calls{};
  Places places{};
  bool ordinality = false;
  /// Of calls in a select list, instead of `places`: the place of each, where a record stays whole.
  std::vector<int> slots{};
  Condition condition{};
  COT_PLAN_STEP;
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

/// Opens `right` anew for each row of `left`, which it may look at. Keeps the order of `left`.
struct LoopJoin final : Plan {
  PlanPtr left;
  PlanPtr right;
  JoinKind kind = JoinKind::kInner;  ///< kInner, kLeft, kSemi or kAnti
  Condition condition{};
  COT_PLAN_STEP;
};

/// Keeps all rows of `right`, by their keys. No keys: each row meets all.
struct HashJoin final : Plan {
  PlanPtr left;
  PlanPtr right;
  JoinKind kind = JoinKind::kInner;
  std::vector<ExprPtr> left_keys{};
  std::vector<ExprPtr> right_keys{};
  std::vector<Oid> key_types{};
  /// What `right` fills in and `condition` or a step above looks at. Only that is kept.
  std::vector<int> right_places{};
  Condition condition{};
  /// Rows come in the order of `left` even if `right` spills. For kInner, kLeft, kSemi and kAnti.
  bool keeps_order = false;
  COT_PLAN_STEP;
};

struct Filter final : Plan {
  PlanPtr inner;
  Condition condition{};
  bool lazy = false;  ///< tests no more rows than it takes to find those that are wanted
  COT_PLAN_STEP;
};

struct SortKey {
  int column = 0;  ///< of the rows that are sorted
  Oid type = 0;
  bool descending = false;
  bool nulls_first = false;
};
/// < 0: `a` comes first.
int CompareRows(const std::vector<SortKey>& keys, const Row& a, const Row& b);
/// Equal rows stay as they are to each other.
void SortRows(const std::vector<SortKey>& keys, Batch* rows);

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

/// A row for each group: its first one, with the keys and aggregates in places of their own.
struct Group final : Plan {
  PlanPtr inner;
  std::vector<ExprPtr> keys{};
  int first_key_place = 0;
  /// Grouping sets: for each, which keys count. The others are NULL. One with all: GROUP BY.
  std::vector<std::vector<bool>> sets{};
  /// GROUPING: a number with a bit for each of some keys, set where that does not count.
  struct Grouping {
    int place = 0;
    std::vector<std::size_t> keys{};  ///< the last one's bit is the lowest
  };
  std::vector<Grouping> groupings{};
  std::vector<AggregateCall> aggregates{};
  /// The places of the first row that a step above looks at. The others may be NULL.
  std::vector<int> passed_places{};
  /// The rows of a group come one after the other, and groups are given in that order. One set.
  bool sorted = false;
  COT_PLAN_STEP;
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
/// All window functions over one order. `inner` is sorted by its keys, and each of those has a
/// place. Keeps a partition's rows.
struct Window final : Plan {
  PlanPtr inner;
  std::vector<SortKey> partition{};
  std::vector<SortKey> order{};
  std::vector<WindowCall> calls{};
  COT_PLAN_STEP;
};

/// Puts values into places of their own.
struct Extend final : Plan {
  PlanPtr inner;
  std::vector<ExprPtr> values{};
  int first_place = 0;
  bool lazy = false;  ///< computes no more rows than are wanted
  COT_PLAN_STEP;
};

/// A query's own rows: makes wide ones for what is inside, seeing the row it is opened with from
/// one query further in.
struct Level final : Plan {
  PlanPtr inner;
  int width = 0;
  COT_PLAN_STEP;
};

// Steps whose rows are the columns of a result.

struct Project final : Plan {
  PlanPtr inner;
  std::vector<ExprPtr> targets{};
  bool lazy = false;  ///< computes no more rows than are wanted
  COT_PLAN_STEP;
};

struct Values final : Plan {
  std::vector<std::vector<ExprPtr>> rows{};
  COT_PLAN_STEP;
};

struct Sort final : Plan {
  PlanPtr inner;
  std::vector<SortKey> keys{};
  ExprPtr limit{};  ///< no more than this and `offset` are looked at; null: all
  ExprPtr offset{};
  /// `inner` is already sorted by so many of the keys, so with a limit not all of it is read.
  std::size_t presorted = 0;
  COT_PLAN_STEP;
};

/// Rows that are equal in the first `columns` come once; requires for DISTINCT ON: sorted by them.
struct Distinct final : Plan {
  PlanPtr inner;
  std::vector<SortKey> keys{};
  bool sorted = false;  ///< equal rows come one after the other, and their order is kept
  COT_PLAN_STEP;
};

struct Limit final : Plan {
  PlanPtr inner;
  ExprPtr count{};   ///< null: all
  ExprPtr offset{};  ///< null: 0
  /// WITH TIES: the rows that equal the last one in these keys are given too.
  std::vector<SortKey> ties{};
  COT_PLAN_STEP;
};

/// Leaves the first columns: the others were there to sort by.
struct Trim final : Plan {
  PlanPtr inner;
  std::size_t columns = 0;
  COT_PLAN_STEP;
};

struct SetOperation final : Plan {
  enum class Kind : std::uint8_t { kUnion, kIntersect, kExcept } kind = Kind::kUnion;
  bool all = false;
  PlanPtr left;
  PlanPtr right;
  std::vector<Oid> types{};
  COT_PLAN_STEP;
};

/// A query of WITH: run once for all that refer to it.
struct SharedQuery {
  std::string name{};
  PlanPtr query{};
  PlanPtr step{};            ///< of a recursive one: what follows from the rows of before
  bool unique = false;       ///< UNION: a row comes once
  std::vector<Oid> types{};  ///< of a recursive one
  bool eager = false;        ///< it changes something: it is run to its end whoever refers to it
};
struct With final : Plan {
  std::vector<std::shared_ptr<const SharedQuery>> queries{};
  PlanPtr inner;
  COT_PLAN_STEP;
};
struct SharedScan final : Plan {
  const SharedQuery* query;  ///< of a With around this
  bool step = false;         ///< of the recursive part itself: only what the step before gave
  COT_PLAN_STEP;
};

}  // namespace coterie::sql
