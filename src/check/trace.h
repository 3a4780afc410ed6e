#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "check/history.h"
#include "check/verdict.h"

namespace coterie::check {

/// A value that was read and that no client can have written, such as text in place of a number.
inline constexpr std::int64_t kForeignValue = -1;

/// One part of a call. Each checker's header defines its functions and the meaning of their fields.
struct Action {
  std::string f{};  ///< the function: "read", "append", "send"
  std::string key{};
  std::optional<std::int64_t> value{};
  std::optional<std::int64_t> position{};  ///< an offset, a revision or a token
  std::vector<std::int64_t> values{};
  std::vector<std::int64_t> positions{};
  friend bool operator==(const Action&, const Action&) = default;
};

/// One request or transaction of a client, with its result.
struct Call {
  using Outcome = Operation::Outcome;
  std::vector<Action> actions{};
  bool writes = false;
  bool final = false;         ///< it was made after the faults and the load had ended
  std::uint64_t process = 0;  ///< a session, which has one call in progress at a time
  std::int64_t invoke_ns = 0;
  std::int64_t return_ns = kNever;  ///< it bounds nothing if the outcome is unknown
  Outcome outcome = Outcome::kUnknown;
  /// The call failed, but with a regular response: a conflict with another client, for example.
  bool rejected = false;
  std::string endpoint{};
  std::string error{};
  /// A sentence from the driver, if the reply is one that no correct server gives at any level: a
  /// wrong checksum, for example.
  std::string wrong_reply{};

  bool ok() const { return outcome == Outcome::kOk; }
  friend bool operator==(const Call&, const Call&) = default;
};

/// The history of a workload in any data model, in the order of invocation. `History` is the form
/// for etcd's model.
using Trace = std::vector<Call>;

/// One violation, with the calls that prove it.
struct Anomaly {
  /// Call `to` must follow call `from`, or contradicts it. Both are indexes into the trace.
  struct Edge {
    std::size_t from = 0;
    std::size_t to = 0;
    std::string label{};   ///< a word or two: "ww", "missing from"
    std::string reason{};  ///< a sentence
  };
  std::string kind{};  ///< "lost", "duplicate", "reordered", "stale", "G2"
  std::string explanation{};
  std::vector<std::size_t> calls{};  ///< few; those of a cycle are in its order
  std::vector<Edge> edges{};
};

inline constexpr std::size_t kAnomaliesMax = 8;

/// What a checker found in a trace.
struct Findings {
  std::vector<Anomaly> anomalies{};  ///< at most kAnomaliesMax
  /// Why the trace is no evidence that the guarantees hold. Empty if it is.
  std::string undecided{};
  /// A sentence about anomalies that the trace has and the level allows. Empty if there are none.
  std::string allowed{};

  Answer answer() const {
    if (!anomalies.empty()) return Answer::kViolation;
    return undecided.empty() ? Answer::kOk : Answer::kUnknown;
  }
  void Add(Anomaly anomaly) {
    if (anomalies.size() < kAnomaliesMax) anomalies.push_back(std::move(anomaly));
  }
};

inline constexpr const char* kWrongReply = "wrong-reply";

/// Adds the first calls that have a `wrong_reply`.
inline void AddWrongReplies(const Trace& trace, Findings& findings) {
  constexpr std::size_t kReportedMax = 2;
  for (std::size_t call = 0, reported = 0; call < trace.size() && reported < kReportedMax; ++call) {
    if (trace[call].wrong_reply.empty()) continue;
    findings.Add({kWrongReply, trace[call].wrong_reply, {call}});
    ++reported;
  }
}

/// A checker calls it between steps of its work. True means that the time is up.
using Expired = std::function<bool()>;

}  // namespace coterie::check
