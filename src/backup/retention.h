#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

// Which backups of a schedule have expired. Pure.
namespace coterie::cli {

/// A directory of a schedule's destination.
struct StoredRun {
  enum class State : std::uint8_t {
    kUnfinished,  ///< interrupted, failed, or still being written
    kPartial,     ///< intact, but without some unreadable keyspaces or objects
    kGood,
  };
  std::string name;
  std::uint64_t number = 0;
  State state = State::kUnfinished;
  bool extra = false;  ///< does not count towards `keep`
  std::uint64_t begun_ms = 0;
  std::vector<std::string> bases{};  ///< the names of all that it needs
};

struct Retention {
  std::uint32_t keep = 1;
  std::uint64_t keep_for_ms = 0;
  std::uint64_t now_ms = 0;
  std::uint64_t run = 0;  ///< that has just ended; later ones may be in progress
};

/// `runs` and the result are ordered from the newest, so a backup is deleted before its bases.
/// `needed` names the bases of other backups. Good backups expire only after a good run, and never
/// the newest one, nor the one that holds the state of `keep_for_ms` ago.
std::vector<std::string> ExpiredBackups(const std::vector<StoredRun>& runs,
                                        const Retention& retention, std::set<std::string> needed);

}  // namespace coterie::cli
