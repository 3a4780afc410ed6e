#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include "verify/run/target.h"

namespace coterie::verify {

/// It starts with '$', so the usual filter for system events hides it from subscribers of $all.
inline constexpr std::string_view kVerifyEventType = "$coterie-verify";
/// The most events that one poll requests.
inline constexpr std::size_t kEventPageSize = 200;

/// Performs the actions of check/log.h on an event store. A log is a stream, and an offset is a
/// revision. An event's data is its value.
class EventConnection : public Connection {
 public:
  explicit EventConnection(const Target& target) : target_(target) {}

  Task<Status> Execute(check::Call* call) final;

 protected:
  /// Appends the call's events atomically, and sets their positions. Error kWrongRevision: a
  /// stream was not at the expected revision.
  virtual Task<Status> Append(check::Call* call) = 0;
  /// Adds the events, and turns a read that did not reach the end into a poll.
  virtual Task<Status> Poll(check::Action* poll) = 0;

  /// A UUID that depends only on the run and the value.
  std::string EventId(const check::Action& send) const;
  /// Gives the sends consecutive positions up to `last`. Error kMalformed.
  static Status PlaceSends(std::span<check::Action> sends, std::int64_t last);
  static Status AddEvent(check::Action& poll, std::int64_t offset, std::int64_t value);

  const Target& target() const { return target_; }

 private:
  const Target& target_;
};

/// It has no '-', which would create a category.
std::string EventStreamName(const Target& target, std::string_view log);

/// KurrentDB's gRPC API. A poll takes its events from a catch-up subscription.
std::unique_ptr<Driver> NewKurrentDriver(const Target& target);
/// Coterie's HTTP API, with appends to several streams and the global log.
std::unique_ptr<Driver> NewEventHttpDriver(const Target& target);

}  // namespace coterie::verify
