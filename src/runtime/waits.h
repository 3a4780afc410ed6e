#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/time.h"
#include "runtime/trace_context.h"

namespace coterie::runtime {

/// What one request has waited for, for who asks why it was slow. Whoever answers requests keeps
/// one with each; the Tasks that work for the request find it by CurrentWaits (task.h), and whoever
/// lets it wait says so.
class Waits {
 public:
  enum class For : std::uint8_t {
    kNothing,  ///< it is worked on, or nobody has said
    kQueue,    ///< others are first
    kLeader,   ///< there is none that takes it
    kLog,      ///< this node's disk
    kQuorum,   ///< the word of other replicas
    kApply,    ///< its entry, and those before it, are agreed on and not applied here yet
    kNode,     ///< the answer of one other node
  };
  static constexpr std::size_t kKinds = 7;

  /// From `now` on it waits for `what`, and no more for what it did before.
  void Begin(For what, Instant now) {
    if (trace_) RecordWait(now);
    spent_[static_cast<std::size_t>(now_for_)] += now - since_;
    now_for_ = what;
    since_ = now;
  }
  /// What it has waited for until the last Begin.
  Duration SpentOn(For what) const { return spent_[static_cast<std::size_t>(what)]; }
  /// What another waited for was waited for by this one, too: they were answered together.
  void Add(const Waits& other) {
    for (std::size_t i = 0; i < kKinds; ++i) spent_[i] += other.spent_[i];
    polled_ += other.polled_;
  }
  /// It has waited for `waited` because its client asked it to, which is not latency.
  void AddLongPoll(Duration waited) { polled_ += std::max(waited, Duration::zero()); }
  Duration polled() const { return polled_; }

  /// While the request is traced, each wait is recorded as a child of this span.
  const TraceContext& trace() const { return trace_; }
  void set_trace(const TraceContext& trace) { trace_ = trace; }
  /// Accounts for the present wait up to `now`, and lets it go on.
  void Checkpoint(Instant now) { Begin(now_for_, now); }

 private:
  void RecordWait(Instant now) const;  // in span.cc

  TraceContext trace_;
  std::array<Duration, kKinds> spent_{};
  Duration polled_{};
  For now_for_ = For::kNothing;
  Instant since_{};
};

/// Waits::Begin for who does not know whether it works for a request.
inline void NoteWait(Waits* waits, Waits::For what, Instant now) {
  if (waits != nullptr) waits->Begin(what, now);
}

/// Waits::AddLongPoll. `waits` may be null.
inline void NoteLongPoll(Waits* waits, Duration waited) {
  if (waits != nullptr) waits->AddLongPoll(waited);
}

/// The time from `arrived` to `now`, less that of long polls.
inline Duration LatencyOf(const Waits& waits, Instant arrived, Instant now) {
  return std::max(now - arrived - waits.polled(), Duration::zero());
}

/// "queue", "leader", "log", "quorum", "apply" or "node"; "" for kNothing.
constexpr std::string_view NameOf(Waits::For what) {
  constexpr std::string_view kNames[] = {"", "queue", "leader", "log", "quorum", "apply", "node"};
  return kNames[static_cast<std::size_t>(what)];
}

}  // namespace coterie::runtime
