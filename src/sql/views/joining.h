#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "node/kind/ranges.h"
#include "sql/views/query.h"
#include "sql/views/source.h"

namespace coterie::sql {

/// Changes of two tables as changes of their join, for one step of a view. That keeps the rows of
/// both as they were at its position: the second one's by their keys, and behind each those of the
/// first that refer to it.
class Joining {
 public:
  /// So many rows may refer to one that changes.
  static constexpr std::size_t kReferringMax = 100'000;

  /// Both outlive it. `kept` reads the view's own keyspace.
  Joining(ViewQuery& query, const view::Definition& definition,
          std::unique_ptr<node::OpenTransaction> kept);

  /// Asks for what the next changes need, all at once: 500 at most. Errors of all: those of the
  /// transaction, kCorruptState.
  runtime::Task<Status> Prepare(std::span<const RowChange> next, Instant deadline);
  /// What one of those does to the join, behind all before it. Error besides: kTooLarge.
  runtime::Task<Result<std::vector<RowChange>>> Apply(const RowChange* change);
  /// How many keys Write writes.
  std::size_t keys() const { return written_.size(); }
  /// Along with what the view has made of it.
  Status Write(node::RangeTransaction& transaction) const;

 private:
  /// Where the second table's row is that a row is, or refers to; "": it refers to none.
  std::string PlaceOf(const Row& row, bool joined);
  /// None: there is no such row of the join.
  std::optional<Row> Pair(Row first, const std::optional<Row>& second) const;
  std::optional<Row> ApplyFirst(const std::string& key, const std::optional<Row>& row, bool comes);
  runtime::Task<Status> ApplySecond(std::string place, const std::optional<Row>* row,
                                    std::vector<RowChange>* out);

  ViewQuery& query_;
  const ViewJoin& join_;
  const std::unique_ptr<node::OpenTransaction> kept_;
  std::vector<Oid> first_types_, second_types_;
  std::map<std::string, std::optional<Row>> seconds_;  // by their places, as they are by now
  std::map<std::string, txn::ScanPage> referring_;     // the first that are kept behind each
  std::map<std::string, std::optional<std::string>> written_;
};

}  // namespace coterie::sql
