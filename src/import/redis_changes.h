#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "import/rdb_file.h"

namespace coterie::cli {

/// A command from a Redis server's replication stream, to be replayed at the target.
struct RedisChange {
  std::vector<std::string> words;
  bool recopy = false;  ///< the result depends on data that the target does not have
  std::string error;    ///< the target's reply, if it was an error
};

/// Collects the changes of one database from a replication stream. No I/O.
class ChangeSelection {
 public:
  explicit ChangeSelection(std::uint64_t database) : wanted_(std::to_string(database)) {}

  /// Takes the stream's next command. Errors: kUnimplemented, for a SWAPDB of this database.
  Status Add(std::span<const std::string_view> words);
  /// Removes and returns the changes so far.
  std::vector<RedisChange> Take();

  /// Between MULTI and EXEC: the changes must be applied together.
  bool inside() const { return inside_; }
  bool empty() const { return changes_.empty(); }
  std::size_t size() const { return changes_.size(); }
  std::size_t bytes() const { return bytes_; }

 private:
  void AddCopy(std::span<const std::string_view> words);
  void Push(std::vector<std::string> words, bool recopy = false);

  const std::string wanted_;
  bool selected_ = false;
  bool inside_ = false;
  std::vector<RedisChange> changes_;
  std::size_t bytes_ = 0;
};

/// Finds the keys whose replayed value may be wrong, so that they are copied from the server again.
///
/// A Redis replica keeps an expired key until its primary deletes it. The target expires keys by
/// its own clock, so a late replay can miss a key that was alive when the server ran the command.
/// Whatever such a command writes is stale, and so is whatever is later computed from a stale key.
/// Holds the name of every key that has a deadline. No I/O.
class StaleKeys {
 public:
  /// The key was written whole.
  void Track(const RdbRecord& record);
  /// Call for each change in order, after it was replayed. `now_ms` is the target's clock then,
  /// which may be behind by `skew_ms`. Returns whether the keys that it wrote will be copied again.
  bool Observe(const RedisChange& change, std::uint64_t now_ms, std::uint64_t skew_ms);
  /// Drops deadlines that no later change can depend on.
  void ForgetBefore(std::uint64_t time_ms);

  /// Whether keys wait for `BeginCopy`.
  bool any() const { return !stale_.empty(); }
  /// Returns up to `keys_max` stale keys. They stay stale until `EndCopy`.
  std::vector<std::string> BeginCopy(std::size_t keys_max);
  /// Those keys were replaced: by `records`, or deleted if they are not among them.
  void EndCopy(const std::vector<RdbRecord>& records);

 private:
  using Keys = std::set<std::string, std::less<>>;
  /// Milliseconds since the epoch; 0: none.
  struct Deadlines {
    std::uint64_t key_ms = 0;
    std::uint64_t first_field_ms = 0;  ///< of a hash: no field expires earlier
    std::uint64_t last_field_ms = 0;   ///< and none later

    void AddField(std::uint64_t at_ms);
  };

  bool MayBeWrong(const std::string& key, std::uint64_t time_ms) const;
  void UpdateDeadlines(const std::string& name, const std::vector<std::string>& words,
                       std::uint64_t now_ms);

  std::map<std::string, Deadlines, std::less<>> deadlines_;
  Keys stale_;
  Keys copying_;
  Keys copy_again_;  ///< of `copying_`: made another key stale, which may do the same in return
};

}  // namespace coterie::cli
