#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "runtime/waits.h"

namespace coterie::runtime {

class World;

/// A request that took long.
struct SlowOperation {
  std::string door;                ///< "redis"
  std::string verb{};              ///< for the log, so never a client's text: "get", "UPDATE"
  std::vector<std::string> words;  ///< the method, or the command with its arguments; shortened
  Duration took{};
  Waits waits;
  std::string outcome;  ///< "OK", or the error's code as the door's clients know it
  std::string client;   ///< its address
  std::string trace;    ///< the client's traceparent, or else that of its span; "": none
  // Set by Note:
  std::uint64_t id = 0;
  std::int64_t at_ms = 0;  ///< when it had ended, since the epoch, by the date of all nodes
};

/// The slow requests of one process, as its doors note them: the last are kept, and each is a line
/// in the log, `key=value` throughout, as long as there are few. The log is never encrypted, so a
/// line has the request's ID in place of its words.
class SlowOperations {
 public:
  static constexpr std::size_t kKept = 128;
  /// Lines in the log, in so long.
  static constexpr std::size_t kLinesMax = 10;
  static constexpr Duration kLinesTime = 10s;

  explicit SlowOperations(World& world) : world_(world) {}
  SlowOperations(const SlowOperations&) = delete;

  /// What takes at least so long is slow; 0: nothing is.
  void SetThreshold(Duration threshold) {
    threshold_ = threshold == Duration::zero() ? Duration::max() : threshold;
  }
  Duration threshold() const { return threshold_ == Duration::max() ? Duration() : threshold_; }
  bool IsSlow(Duration took) const { return took >= threshold_; }

  void Note(SlowOperation operation);
  /// Passes operations to `sink` instead of keeping them: a process has one list for all reactors.
  void ForwardTo(std::function<void(SlowOperation)> sink) { sink_ = std::move(sink); }
  /// The newest last.
  const std::deque<SlowOperation>& kept() const { return kept_; }
  void Forget() { kept_.clear(); }

 private:
  void Log(const SlowOperation& operation);

  World& world_;
  Duration threshold_ = Duration::max();
  std::function<void(SlowOperation)> sink_;
  std::deque<SlowOperation> kept_;
  std::uint64_t next_id_ = 0;
  Instant lines_since_{};
  std::size_t lines_ = 0;  // wanted since then
};

}  // namespace coterie::runtime
