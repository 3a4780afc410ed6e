#pragma once

#include <array>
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

  // For each batch: Compute, then Assign for each of those rows in order, then Accumulate.

  /// Computes the keys and arguments. Requires: the batch has reached all columns of the rows.
  void Compute(Selection rows);
  enum class Place : std::uint8_t {
    kGroup,     ///< the row has joined one
    kNewGroup,  ///< it may begin one
    kNone,      ///< it has failed, or there are hardly fewer groups than rows
  };
  Place Assign(std::size_t row);
  /// After kNewGroup. `record_end`: where its aggregates belong in the page's records.
  void BeginGroup(std::size_t row, std::size_t record_end);
  /// Call it for each record of the page: a sorted group takes no rows from behind another record.
  void OnRecord() { is_open_ = false; }
  /// Adds the rows of the batch to the aggregates of their groups.
  void Accumulate();
  /// Appends the page's records (scan_page.h), each group with its aggregates.
  void Finish(std::string_view records, std::string& out) const;

  /// What the groups take in memory and in the answer, about.
  std::size_t bytes() const { return bytes_; }

 private:
  struct Call {
    FoldKind kind;
    ScanExpression* argument = nullptr;
    ScanExpression* filter = nullptr;
  };
  /// Of one aggregate over one group.
  struct State {
    std::int64_t values = 0;
    ScanValue value{};    // the extreme, or a sum of narrow integers or of reals
    std::string bytes{};  // of the extreme
    NumericTotal total{};
  };
  struct GroupRecord {
    std::size_t end;  // in the page's records
    std::uint64_t rows = 0;
  };

  struct Member {
    std::uint32_t row;
    std::uint32_t group;
  };
  struct RecentKey {
    std::uint64_t key = 0;  // as ShortKeyOf
    std::size_t group = 0;
  };

  explicit RowFold(ScanEvaluator& evaluator) : evaluator_(evaluator) {}
  void ComputeCall(const Call& call, Selection rows);
  /// The stored keys as one number; 0: they are too long, or not columns.
  std::uint64_t ShortKeyOf(std::size_t row) const;
  /// Sets key_. False: it has failed.
  bool EncodeKey(std::size_t row);
  Place Join(std::size_t row, std::size_t group);
  template <class Add>
  void AccumulateWith(std::size_t aggregate, Add add);
  void Rank(State& state, const Call& call, ScanValue value);
  static void Sum(State& state, const Call& call, ScanValue value);
  static void AppendState(const State& state, const Call& call, std::string& out);

  ScanEvaluator& evaluator_;
  std::vector<ScanExpression*> keys_;
  std::vector<Call> calls_;
  bool sorted_ = false;

  std::array<bool, kScanBatchRowsMax> failed_{};  // for each row of the batch
  std::vector<Member> members_;                   // of the batch
  std::string key_;                               // of the row that is assigned
  // If it is sorted, only the last group can take a row.
  std::string last_key_;
  bool is_open_ = false;
  // Otherwise any can. Most keys are short, and are found without being encoded.
  KeyIndex index_;
  static constexpr int kRecentBits = 9;
  std::vector<RecentKey> recent_;
  std::vector<GroupRecord> groups_;
  std::vector<State> states_;  // of each group, its aggregates
  std::size_t rows_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::sql
