#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::tables {

/// A range of engine keys, [begin, end), without a record that a read needs. Its records are
/// hidden, deleted or expired, or the engine has only its own tombstones there.
struct DeadRun {
  std::string begin;
  std::string end;
  std::uint64_t from_s = 0;  ///< when the last of its cells expired; earlier reads need them
};

/// A bounded cache of dead runs, which reads seek past. What is dead stays dead until its key is
/// written, so forgetting a run only costs time.
class DeadRuns {
 public:
  /// Fewer records are cheaper to step over than to remember.
  static std::size_t RecordsMin();

  bool empty() const { return runs_.empty(); }

  /// Joins each with the runs that it overlaps or touches. Requires: none is empty.
  void Add(std::vector<DeadRun> runs);
  /// Takes [begin, end) out of the runs.
  void Remove(std::string_view begin, std::string_view end);
  /// Whether a run overlaps or touches [begin, end).
  bool Touches(std::string_view begin, std::string_view end) const;

  // The results are null if there is no such run at `now_s`, and valid until the next change.

  /// The end of the run that contains `key`.
  const std::string* EndOfRunAt(std::string_view key, std::uint64_t now_s);
  /// The beginning of the run that contains the keys just below `key`.
  const std::string* BeginOfRunBelow(std::string_view key, std::uint64_t now_s);

 private:
  struct Entry {
    std::string end;
    std::uint64_t from_s = 0;
    std::uint64_t used = 0;
  };
  using Runs = std::map<std::string, Entry, std::less<>>;

  void Join(DeadRun run);
  void Insert(std::string begin, Entry entry);
  Runs::iterator Erase(Runs::iterator run);
  void Evict();

  Runs runs_;  // by their beginnings; no two touch
  std::size_t bytes_ = 0;
  std::uint64_t uses_ = 0;
};

}  // namespace coterie::tables
