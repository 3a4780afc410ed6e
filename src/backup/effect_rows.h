#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backup/files.h"
#include "base/status.h"

// The rows of a relay (service/relay/layout.h) as a backup and its archive have them.
namespace coterie::cli {

/// A range keyspace has this row once its relay has had work.
std::string RelayStateKey();
/// The keyspaces in which the relay with this value of that row has invalidated keys.
std::vector<std::string> CachesOfRelay(std::string_view state);

/// A storage::BackupKind::kWrite. The views point into its bytes.
struct ArchivedWrite {
  std::uint64_t at_ms = 0;
  std::string_view key;
  std::optional<std::string_view> value;  ///< nullopt: the key was deleted
};
std::optional<ArchivedWrite> ParseArchivedWrite(std::string_view bytes);

/// By key; nullopt: the row is deleted.
using RowChanges = std::map<std::string, std::optional<std::string>>;
/// By topic and partition.
using ConsumedEnds = std::map<std::pair<std::string, std::uint64_t>, std::int64_t>;

/// Those of one database at one time.
class EffectRows {
 public:
  /// The times from which removed batches are kept for Redelivery.
  struct Repeats {
    std::uint64_t since_ms = UINT64_MAX;                     ///< of events and group offsets
    std::map<std::string, std::uint64_t> caches_since_ms{};  ///< of invalidations, by keyspace
  };
  /// Blocks. Errors: kDamagedBackup, and those of BackupPlace.
  static Result<EffectRows> Read(OpenBackup& backup, const BackedUpKeyspace& database,
                                 std::uint64_t until_ms, const Repeats& repeats);

  /// Those in which it had invalidated keys before its copy.
  const std::vector<std::string>& copied_caches() const { return copied_caches_; }
  /// Of the last batch that was sealed.
  std::uint64_t last_number() const;
  /// Raises `ends` to the offsets after all that it has consumed or acknowledged.
  void AddConsumedEnds(ConsumedEnds& ends) const;
  /// Stores the removed batches again. Their effects can safely be repeated.
  RowChanges Redelivery() const;
  /// Removes all effects that are not delivered. Empty: there is nothing.
  RowChanges WithoutPending() const;

 private:
  void Put(std::string_view key, std::string_view value);

  std::map<std::string, std::string, std::less<>> rows_;  // with only the values that are needed
  std::map<std::string, std::string, std::less<>> removed_;
  ConsumedEnds acked_;
  std::vector<std::string> copied_caches_;
};

/// The ID under which the relay of a database sealed its batches while it was backed up.
std::int64_t RelayProducerIn(const BackupManifest& manifest, const BackedUpKeyspace& database);

}  // namespace coterie::cli
