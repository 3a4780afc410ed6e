#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "backup/effect_rows.h"
#include "backup/files.h"
#include "base/status.h"

// How databases with effects and their destinations are restored, so that each effect takes place
// exactly once. README.md has the argument. Everything here blocks.
namespace coterie::cli {

struct EffectsCut {
  struct Member {
    std::uint64_t until_ms = 0;  ///< the last write or window of its archive that is used
    RowChanges changes{};        ///< to the rows of a database
  };

  std::uint64_t at_ms = 0;  ///< of the databases
  /// The keyspaces that are restored by it. The others are restored as without effects.
  std::map<const BackedUpKeyspace*, Member> members{};
  /// Those whose invalidations are repeated. One is also a member if its archive has writes.
  std::vector<const BackedUpKeyspace*> caches{};
  /// By relay producer, the last batch that its database has sealed.
  std::map<std::int64_t, std::uint64_t> last_numbers{};
  ConsumedEnds consumed{};
  /// Where the guarantee does not hold, as sentences.
  std::vector<std::string> warnings{};
};

struct EffectsGoal {
  enum class Time : std::uint8_t {
    kEarliest,  ///< just after the backup
    kLatest,    ///< the end of the archive
    kGiven,
    kResumed,  ///< an earlier run has chosen it
  };
  Time time = Time::kEarliest;
  std::uint64_t at_ms = 0;  ///< of the last two; 0: no time is common to the keyspaces
};

/// `restored` points into the manifest. Errors: kInvalidArgument: they can be restored together,
/// but not to the given time; those of reading the backup.
Result<EffectsCut> ChooseEffectsCut(OpenBackup& backup,
                                    const std::vector<const BackedUpKeyspace*>& restored,
                                    const EffectsGoal& goal);

/// For a copy of a database beside its original, which delivers the pending effects. It has no
/// member if there are none. `at_ms` 0: the time of the backup. Errors: as EffectRows::Read.
Result<EffectsCut> CutWithoutPendingEffects(OpenBackup& backup, const BackedUpKeyspace& database,
                                            std::uint64_t at_ms);

/// Whether it is a member, and its archive has only the windows that its backup needs.
bool IsArchiveUsedUp(const EffectsCut& cut, const BackedUpKeyspace& keyspace);

/// A line that names the members and their time; "": there are none.
std::string EffectsCutText(const EffectsCut& cut);
std::string ClocksDifferText(const std::string& database);

}  // namespace coterie::cli
