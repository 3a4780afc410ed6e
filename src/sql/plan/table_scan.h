#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sql/expr/indexed_call.h"
#include "sql/logical/write_command.h"
#include "sql/plan/nodes.h"
#include "sql/types/vectors/vector_math.h"

/// The steps that read a table.
namespace coterie::sql {

/// One of the values that the keys of an index are made of.
struct KeyPart {
  Oid type = 0;
  int column = -1;  ///< of the table, from 0; -1: an expression
  bool descending = false;
  bool nulls_reversed = false;  ///< as in catalog::IndexPart
  bool not_null = false;
};

/// A condition on one KeyPart.
struct KeyTest {
  enum class Kind : std::uint8_t {
    kCompare,
    kAny,  ///< it equals an element of an array; see also Expr::lookup_type
    kNotDistinct,
    kRanges,  ///< it is in one of the ranges that AsciiKeyRanges gives
    // These have no value.
    kIsNull,
    kIsNotNull,
  };
  Kind kind = Kind::kCompare;
  Comparison comparison = Comparison::kEqual;  ///< with the part on the left
  std::size_t part = 0;
  std::size_t value = 0;  ///< in Bounds::values
  /// Not 0: the value is a date or timestamp of this type, and the part has another such type.
  Oid time_type = 0;
};

/// Which keys of an index are read: those that pass all tests of any box. They become spans when
/// the scan is opened (run/key_spans.h), so one plan serves all values.
struct Bounds {
  /// Tests of the first parts, without a gap and ordered by part.
  using Box = std::vector<KeyTest>;

  std::vector<ExprPtr> values{};
  std::vector<Box> boxes{};

  /// Whether all keys are read.
  bool empty() const { return boxes.empty(); }
};

/// A tree of AND and OR over conditions that an inverted index can search by.
struct InvertedTest {
  enum class Kind : std::uint8_t { kAnd, kOr, kLeaf };
  Kind kind = Kind::kAnd;
  std::vector<InvertedTest> children{};
  /// Of a leaf. With an operation, only its `part` and its `value` count.
  KeyTest test{};
  KeyOperation operation{};  ///< none: the part is a scalar
};

/// How a scan uses an inverted index (run/scan/inverted_scan.h). The operands are in
/// Bounds::values, and become keys when the scan is opened. Rows come in the order of their own
/// keys.
struct InvertedSearch {
  InvertedTest root{};
  Condition shown{};  ///< the conditions that `root` comes from, for EXPLAIN
  /// All conditions of the scan, for operands that give no keys: then the table is read.
  Condition whole_condition{};
  bool is_one_key = false;       ///< whatever the operand is
  bool needs_only_keys = false;  ///< apart from the recheck, only `row_key_values` are looked at
};

/// How a scan uses a vector index (run/scan/vector_scan.h). Rows come nearly in the order of their
/// distance, so a Sort above must put the first ones in order.
struct NearestSearch {
  ExprPtr distance{};
  std::size_t query_at = 0;  ///< its operand that is the same for all rows
};

/// The steps above a scan need only the rows whose column is nearest to a vector.
struct NearestRowsHint {
  std::size_t column = 0;
  VectorMetric metric{};
  ExprPtr query{};
  ExprPtr count{};
  ExprPtr offset{};  ///< may be null
};

struct TableScan final : PlanStep<StepKind::kTableScan> {
  /// A value that an index entry holds.
  struct EntryValue {
    Oid type = 0;
    int place = -1;  ///< -1: it is not read from the entry
  };

  TablePtr table;
  const catalog::Index* index = nullptr;  ///< null: in the order of its own keys
  /// Of the index. Those of a secondary index are followed by those of the primary key.
  std::vector<KeyPart> parts{};
  bool reverse = false;  ///< from its end on
  /// For each of the table's first columns, its place in the row; -1: nothing looks at it. The last
  /// one is not -1.
  std::vector<int> places{};
  /// For the same columns: whether a step above looks at it, and not only `condition`.
  std::vector<bool> outputs{};
  int key_place = -1;      ///< for the row's own key, if that is wanted
  int version_place = -1;  ///< the same for its xmin
  Bounds bounds{};
  std::optional<InvertedSearch> inverted{};               ///< instead of the boxes of `bounds`
  std::optional<NearestSearch> nearest{};                 ///< the same
  mutable std::optional<NearestRowsHint> nearest_rows{};  ///< set when the Sort above is built
  bool unique = false;  ///< the bounds name whole keys, each of one row at most
  /// Each box is one test, whose value is a ctid or an array of them. In an array of records,
  /// KeyTest::part is the ctid's field. There is no `index`. Unless it is `unique`, the only box
  /// has the ends of a range instead.
  bool by_tid = false;
  bool covered = false;  ///< all that is looked at is in the index
  /// Whether a step above relies on the order of its rows, or may stop before their end.
  bool ordered = false;
  bool limited = false;
  /// Tested on each entry of a secondary index, before its row is fetched.
  Condition entry_condition{};
  /// The first of an entry's values, and the first parts of its row's key.
  std::vector<EntryValue> entry_values{};
  std::vector<EntryValue> row_key_values{};
  Condition condition{};
  /// What an inverted index vouches for. Tested on the rows that it is not certain of.
  Condition recheck{};
  std::string alias{};

  bool is_secondary() const { return index != nullptr && !index->primary(); }
  /// Whether it reads only some keys, which SpansFor can tell.
  bool has_spans() const { return inverted ? inverted->is_one_key : !bounds.empty(); }
  COT_PLAN_STEP;
};

/// The rows of several scans of one table, one scan after the other. The condition of each leaves
/// out the rows of those before it.
struct IndexUnion final : PlanStep<StepKind::kIndexUnion> {
  std::vector<PlanPtr> scans{};
  COT_PLAN_STEP;
};

}  // namespace coterie::sql
