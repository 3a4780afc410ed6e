#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coterie/events.pb.h"
#include "model/events/filter.h"
#include "model/events/import.h"
#include "model/events/names.h"
#include "model/state_machine.h"
#include "model/streams/applier.h"

namespace coterie::events {

struct Answer final : model::StateMachine::Answer {
  explicit Answer(Reply said) : reply(std::move(said)) {}
  Reply reply;
};

/// One read looks at so many events at most, and answers with about so many bytes of them.
inline constexpr std::uint32_t kReadMax = 1000;
inline constexpr std::size_t kReadBytesMax = 2u << 20;

/// What a keyspace of events holds: streams of them, all of them in one order, indexes by category,
/// type and correlation, and subscriptions that consumers share. Commands are Requests with the
/// time of the leader that took them. Single reactor.
class Store final : public model::StateMachine {
 public:
  // StateMachine
  Status Load(storage::Engine& engine) override;
  LogIndex applied() const override { return LogIndex(shard_.index()); }
  bool watched() const override { return watched_; }
  bool Adds(std::string_view command) const override;
  Result<std::vector<std::unique_ptr<model::StateMachine::Answer>>> Apply(
      std::span<const Command> commands, LogIndex upto, Term upto_term) override;

  /// Answers a request that is no command, as things stand. Errors: kCorruptState, kIo;
  /// kUnimplemented (it is one).
  Result<Reply> Read(const Request& request) const;
  static bool IsRead(const Request& request) { return request.ask_case() >= Request::kRead; }

  /// What a command would be answered that has events which must not enter the log as they are.
  Result<std::optional<Reply>> FindUnsealed(const Request& command) const;

  /// Error ErrorCode::kNoSubscription, of those below, too.
  Result<SubscriptionRecord> SubscriptionOf(const Group& group) const;
  /// What a queue of model/streams knows of it; until the next command.
  const streams::Deliveries& QueueOf(const SubscriptionRecord& subscription) const;
  /// When a subscription may have something to give: by the date of its leader, 0: now;
  /// kNothingToGive: not before something is appended or settled.
  static constexpr std::uint64_t kNothingToGive = ~0ull;
  Result<std::uint64_t> NextToGive(const Group& group) const;
  /// The events that it has not given to anybody yet, before its filter.
  Result<std::uint64_t> CountNew(const Group& group) const;
  /// How many are to be taken in a row for one of so many consumers, so that up to `wanted` of them
  /// are for it, and about kReadBytesMax bytes: those that the subscription's filter leaves out lie
  /// between them. `now_ms`: what was let go by then comes first.
  Result<std::uint32_t> SpanOf(const Group& group, std::uint32_t wanted, std::size_t consumers,
                               std::uint64_t now_ms) const;
  /// Adds the events to what was given. What its filter leaves out, or is removed, has none.
  /// Answers how many it has looked for: the others would be too much for one answer.
  Result<int> FillEvents(const Group& group, Reply& reply) const;

  static constexpr std::size_t kTrimsAtOnce = 100;
  /// Some streams of which something is to go, each as the next step of it; of those whose events
  /// age behind `after`, which it moves on ("": all were looked at).
  Result<std::vector<Trim>> ToTrim(std::uint64_t now_ms, std::string& after) const;

  const ShardRecord& shard() const { return shard_; }
  /// Whether somebody waits for what is appended.
  void SetWatched(bool watched) { watched_ = watched; }
  /// Since this process started.
  std::uint64_t removed_events() const { return removed_events_; }
  struct Changes {
    bool everything = false;
    std::vector<std::string> streams{};  ///< indexes too
    std::vector<std::string> groups{};   ///< subscriptions, by layout::GroupKey
  };
  /// Called after commands were applied.
  void OnChanged(std::function<void(const Changes&)> changed) { changed_ = std::move(changed); }

 private:
  // import.cc
  Status LoadImport();
  Status Judge(const ImportPart& part) const;
  Result<Reply> Import(const ImportPart& part, const Command& command);

  // reading.cc
  Result<Reply> ReadAll(const events::Read& read) const;
  Result<Reply> ReadStream(const events::Read& read) const;
  Result<Reply> LastOfEach(const ReadLast& read) const;
  Result<std::uint64_t> LastNumberUpto(const StreamRecord& stream, std::uint64_t position) const;
  Result<std::uint64_t> PositionAtTime(std::uint64_t at_ms) const;
  Result<Reply> VerifyFrom(const Verify& verify) const;
  // listing.cc
  Result<Reply> PageOfStreams(const ListStreams& list) const;
  Result<Reply> AllSubscriptions(const ListSubscriptions& list) const;
  /// For each age limit seen so far, the first position that is young enough; 0: not searched yet.
  using AgeCutoffs = std::map<std::uint64_t, std::uint64_t>;
  Result<std::optional<std::uint64_t>> Aged(const std::string& name, std::uint64_t now_ms,
                                            AgeCutoffs& cutoffs) const;

  Result<StreamRecord> StreamOf(const std::string& name) const;
  /// Where the next new one would be, and where there are no more.
  Result<std::pair<std::uint64_t, std::uint64_t>> NewFor(const SubscriptionRecord& subscription,
                                                         const streams::Deliveries& queue) const;

  storage::Engine* engine_ = nullptr;
  ShardRecord shard_;
  streams::State delivered_;  // the queues of subscriptions
  ImportState import_;
  bool watched_ = false;
  std::uint64_t removed_events_ = 0;
  std::function<void(const Changes&)> changed_;
};

}  // namespace coterie::events
