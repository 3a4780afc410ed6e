#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coterie/feed.pb.h"
#include "sql/catalog/change_log.h"
#include "sql/replication/selection.h"
#include "sql/run/spill/spill_file.h"

namespace coterie::sql {

/// The changes of one commit timestamp, which a feed gives in key order, sorted by what they do to
/// a row. All but a few blocks of them are in a temporary file.
class TransactionBuffer {
 public:
  /// The rows of a run: the table's OID, and the stored row before and after, or NULL.
  static constexpr std::size_t kTable = 0, kBefore = 1, kAfter = 2;

  /// `catalog`: as it was before. The session outlives it.
  TransactionBuffer(SessionState& session, std::uint64_t at, CatalogPtr catalog);

  std::uint64_t at() const { return at_; }
  std::uint64_t keys() const { return keys_; }

  /// Takes the change if it is to the catalog, whose entries precede all rows.
  bool AddCatalogChange(feed::Change& change);
  /// The catalog with those changes. Error: XX001.
  SqlResult<CatalogPtr> CatalogAfter();
  /// Any other change. `selection` is of CatalogAfter. Await Write after each batch of them.
  SqlStatus Add(feed::Change& change, TableSelection& selection);
  runtime::Task<SqlStatus> Write() { return file_.Write(); }

  /// The tables that have a new storage: by CREATE, TRUNCATE or a rewrite while they were not
  /// published. Their rows are not among the changes, because a new storage is mostly filled
  /// outside its transaction.
  const std::map<Oid, TableChanged>& replaced() const { return replaced_; }
  /// Whether one updated row of the table may take a unique value that another gives up.
  bool PassesUniqueValues(const Table& table) const;
  bool has_rows(RowAction action) const { return !RunOf(action).empty(); }
  /// Removes the next rows of that kind; none: there are no more.
  runtime::Task<SqlResult<Batch>> Read(RowAction action);
  /// Has the new row of an update be read among the inserts. Its kBefore is then true.
  void DeferToInserts(const Row& update);
  /// Whether the table's changes are to be sent from the change log, instead of as their net
  /// effect.
  bool IsLogged(Oid table) const { return logged_.contains(table); }
  /// As Read, for the records of those tables in their order. kAfter has the stored record.
  runtime::Task<SqlResult<Batch>> ReadLog() { return file_.Read(&log_); }
  /// The same for messages, as rows of one stored catalog::LogicalMessage.
  runtime::Task<SqlResult<Batch>> ReadMessages(bool transactional);
  Execution& execution() { return x_; }

 private:
  const SpillFile::Run& RunOf(RowAction action) const {
    return runs_[static_cast<std::size_t>(action)];
  }
  void AddRow(RowAction action, const Row& row);
  SqlStatus AddLogRecord(LoggedTable table, std::string record, TableSelection& selection);
  void NoteIndexChange(const Table& table, std::uint32_t storage, const feed::Change& change);

  const std::uint64_t at_;
  const CatalogPtr before_;
  CatalogPtr after_ = before_;
  std::vector<Oid> changed_;  // not in after_ yet
  std::vector<std::optional<std::string>> entries_;
  std::map<Oid, TableChanged> replaced_;
  std::set<Oid> rewritten_;  // nothing is sent of them
  std::set<Oid> logged_;
  std::uint64_t keys_ = 0;
  std::uint32_t storage_ = 0;  // of the last change
  TablePtr table_;             // that has it
  std::map<Oid, std::uint64_t> updates_;
  std::set<Oid> passes_values_;
  Work work_;  // never opened
  const Row no_parameters_;
  Execution x_;
  SpillFile file_{x_};
  std::array<SpillFile::Run, kRowActions> runs_{};
  std::array<SpillFile::Run, 2> messages_{};
  SpillFile::Run log_{};
};

}  // namespace coterie::sql
