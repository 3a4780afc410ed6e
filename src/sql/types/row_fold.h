#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coterie/pushdown.pb.h"
#include "sql/types/folded.h"
#include "sql/types/numeric_total.h"
#include "sql/types/scan/key_index.h"
#include "sql/types/scan/scan_expression.h"

namespace coterie::sql {

using FoldKind = pushdown::Aggregate::Kind;

/// How rows can be folded for an aggregate of a type (0: of none); nullopt: it must see them.
std::optional<FoldKind> FoldingOf(const Aggregate& aggregate, Oid type);
/// Takes the next one off the front of what a RowFold made of a group. Error: XX001.
SqlResult<Folded> TakeFolded(FoldKind kind, Oid type, std::string_view& bytes);

/// The partial aggregates of one page of stored rows. Keys are equal here if they are stored alike,
/// so one group of SQL's may be several: the session merges them, as it does those of other pages.
class RowFold {
 public:
  /// Null: it is not valid. Both outlive the result.
  static std::unique_ptr<RowFold> Open(const pushdown::Fold& fold, ScanEvaluator& evaluator);

  /// Computes the keys and arguments of the evaluator's row. False: that has failed.
  bool Compute();
  /// Adds the row to its group. False: there is none yet.
  bool AddToGroup();
  /// Whether more groups are worth it: otherwise there are hardly fewer of them than rows.
  bool HasRoom() const;
  /// Adds the row to a new group, whose record begins with `record`.
  void BeginGroup(std::string_view record);
  /// Appends the records of all groups (scan_page.h), and forgets them.
  void Flush(std::string& out);

  bool sorted() const { return sorted_; }
  /// What the groups take in memory and in the answer, about.
  std::size_t bytes() const { return bytes_; }

 private:
  struct Call {
    FoldKind kind;
    ScanExpression* argument = nullptr;
    ScanExpression* filter = nullptr;
    ScanValue value{};  // of the current row; NULL: it does not count
  };
  /// Of one aggregate over one group.
  struct State {
    std::int64_t values = 0;
    ScanValue value{};    // the extreme, or a sum of narrow integers or of reals
    std::string bytes{};  // of the extreme
    NumericTotal total{};
  };
  struct GroupRecord {
    std::size_t end;  // in records_
    std::uint64_t rows = 0;
  };

  explicit RowFold(ScanEvaluator& evaluator) : evaluator_(evaluator) {}
  void AddTo(std::size_t group);
  void Rank(State& state, const Call& call);
  static void Sum(State& state, const Call& call);
  static void AppendState(const State& state, const Call& call, std::string& out);

  ScanEvaluator& evaluator_;
  std::vector<ScanExpression*> keys_;
  std::vector<Call> calls_;
  bool sorted_ = false;

  std::string key_;       // of the current row
  std::string last_key_;  // of last_group_
  std::size_t last_group_ = KeyIndex::kAbsent;
  KeyIndex index_;  // empty if it is sorted
  std::string records_;
  std::vector<GroupRecord> groups_;
  std::vector<State> states_;  // of each group, its aggregates
  std::size_t rows_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::sql
