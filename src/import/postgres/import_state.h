#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "import/postgres/connection.h"
#include "import/postgres/schema.h"

namespace coterie::cli::postgres {

std::string LsnToText(std::uint64_t lsn);
std::uint64_t LsnFromText(std::string_view text);

/// How far an import has come. It is stored in the target's schema `coterie_import`, by the
/// transactions that do the work, so an import resumes exactly after any failure.
class ImportState {
 public:
  /// `target` outlives it. `owner` tells this run from any other.
  ImportState(PgConnection& target, std::string owner)
      : target_(target), owner_(std::move(owner)) {}

  /// Loads `source` and `slot`. False: no import is under way.
  PgResult<bool> LoadSource();
  /// Loads the rest. `takes_over`: another run may have it, which then ends at its next
  /// transaction.
  PgStatus Load(bool takes_over);
  /// Runs the definitions that precede the rows, and stores the rest. `its_slot` "": the import
  /// does not follow the source.
  PgStatus Create(const std::string& source_database, const std::string& its_slot,
                  const std::vector<Definition>& all);
  PgStatus Drop();

  /// Begins a transaction that commits only while this run has the import.
  PgStatus Begin();
  // These commit it.
  PgStatus CommitCopy(const SourceTable& table, std::uint64_t snapshot_lsn);
  PgStatus CommitChanges(std::uint64_t lsn);
  /// Runs the remaining definitions up to `stage`, each in its own transaction. It calls `report`
  /// with the name of each.
  PgStatus RunDefinitions(Definition::Stage stage, void (*report)(const std::string&));
  /// Only the removal of the slot and of the state is left.
  PgStatus MarkCompared();

  /// Ends any open transaction, and updates was_taken_over() if the target answers.
  void CheckOwner();
  bool was_taken_over() const { return was_taken_over_; }

  std::string source;  ///< names its database and its server
  std::string slot;    ///< also that of the publication
  /// All transactions of the source that end at or before it have been applied.
  std::uint64_t applied = 0;
  bool is_compared = false;
  struct Copied {
    std::string name;
    std::uint64_t lsn = 0;  ///< it has the transactions that commit before it
  };
  std::map<std::uint32_t, Copied> copied;  ///< by the table's OID at the source
  std::vector<Definition> definitions;

 private:
  PgConnection& target_;
  const std::string owner_;
  std::size_t defined_ = 0;  // so many of the definitions have been run
  bool was_taken_over_ = false;
};

}  // namespace coterie::cli::postgres
