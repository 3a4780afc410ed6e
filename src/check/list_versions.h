#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "check/list_append.h"

// The part of the list-append checker that looks at one key.
namespace coterie::check {

/// What the checks of all keys share.
struct ListEvidence {
  /// A call, and the `position` that some of its reads share.
  using Snapshot = std::pair<std::uint32_t, std::int64_t>;

  explicit ListEvidence(const Trace& calls);

  const Action& At(ActionRef ref) const { return trace[ref.call].actions[ref.action]; }
  /// Keeps only a few of each kind, so that one kind does not hide the others.
  void Add(Anomaly anomaly);
  /// Adds an anomaly of one or two calls.
  void Add(std::string kind, ActionRef from, std::string label, ActionRef to,
           std::string explanation);

  const Trace& trace;
  Dependencies graph;
  std::vector<Snapshot> snapshots{};  ///< sorted
  /// The order of the commits, and of each snapshot among them. The nodes of the snapshots follow
  /// those of the calls. It exists only if there are snapshots.
  std::optional<Dependencies> commit_order{};
  Findings findings{};
  std::size_t keys_without_final_read = 0;
  /// Appends of unknown outcome, each with the final read that lacks it.
  std::vector<std::pair<ActionRef, ActionRef>> absent{};
  /// For calls of unknown outcome, a read before the final ones that shows that they committed.
  std::unordered_map<std::uint32_t, ActionRef> witnesses{};
};

/// Infers the order of one key's versions from its reads. It adds the key's dependencies to the
/// graph, or reports why there is no such order.
class ListVersions {
 public:
  /// `uses` are the key's appends and its successful reads, in the order of the trace.
  static void Check(std::span<const ActionRef> uses, const ListAppendRules& rules,
                    ListEvidence* evidence);

 private:
  struct Append {
    ActionRef at{};
    std::int64_t element = 0;
    bool first = false;  // of its transaction's appends to this key
    bool last = false;
    bool ordered = false;
    std::size_t mark = 0;  // the last scan of a read that had it
  };
  struct Read {
    ActionRef at{};
    std::span<const std::int64_t> list{};
    std::size_t others = 0;            // the length without the transaction's own appends
    std::optional<std::size_t> own{};  // the transaction's first append, before or after the read
  };

  ListVersions(const std::string& key, const ListAppendRules& rules, ListEvidence& evidence)
      : key_(key), rules_(rules), evidence_(evidence) {}

  const Call& CallOf(ActionRef ref) const { return evidence_.trace[ref.call]; }
  Append& AppendOf(std::int64_t element) { return appends_[by_element_.at(element)]; }

  // Those that return a bool return false if the key cannot be checked further.
  bool AddTransaction(std::span<const ActionRef> uses);
  void AddRead(ActionRef at, std::span<const Append> own, std::size_t earlier_reads);
  void CheckReads();
  bool CheckElements(const Read& read);
  bool CheckFinalRead();
  bool CheckOrderWithinTransactions(const Read& read);
  bool CheckLastElement(const Read& read);
  void ReportDisagreement(const Read& one, const Read& other);
  void InferOrder(const Read& longest);
  void CheckRealTime();
  void CheckLengths(const Read& longest);
  /// Returns the junction that precedes the appends which no read has.
  ActionRef AddWriteOrder(Dependencies& graph) const;
  void AddReadOrder(Dependencies& graph, const Read& read, ActionRef unread) const;
  void AddDependencies();

  const std::string& key_;
  const ListAppendRules& rules_;
  ListEvidence& evidence_;
  std::vector<Append> appends_;
  std::unordered_map<std::int64_t, std::size_t> by_element_;
  std::vector<Read> reads_;
  std::size_t scans_ = 0;
  std::vector<const Append*> order_;
  std::vector<const Append*> unread_;  // they follow all of order_, if they committed
};

}  // namespace coterie::check
