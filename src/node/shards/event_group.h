#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "model/events/store.h"
#include "node/kind/event_replica.h"
#include "node/shards/leader_calls.h"
#include "node/shards/model_group.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::node {

/// This node's replica of a keyspace of events: an events store on one Raft group, who waits for
/// what its log brings, and, while it leads, who consumes what.
class EventGroup final : public EventReplica, public ModelGroup {
 public:
  /// As RaftGroup::Open.
  static runtime::Task<Result<std::unique_ptr<EventGroup>>> Open(
      const GroupHost* host, ShardId shard, std::unique_ptr<storage::EngineHome> home,
      storage::WalShard recovered, GroupStart start);

  // ModelGroup
  void Start() override;
  void Stop() override;
  RaftGroup& group() override { return *group_; }
  EventReplica* events() override { return this; }
  void SetBeingRestored(bool being_restored) override { being_restored_ = being_restored; }

  // EventReplica
  runtime::Task<Result<events::Reply>> Ask(events::Request request, Instant deadline) override;
  Replica& replica() override { return group_->replica(); }

 private:
  using Reply = events::Reply;
  using Request = events::Request;
  struct Consumer {
    Instant asked{};           ///< last
    std::uint64_t served = 0;  ///< the value of `deliveries_` when it last got events
  };
  /// Of one subscription, by name.
  using Consumers = std::map<std::string, Consumer>;

  EventGroup(const GroupHost& host, ShardId shard);
  runtime::Task<Result<std::string>> OnAsk(std::string body, Instant deadline);
  runtime::Task<Result<Reply>> Read(Request request, Instant deadline);
  runtime::Task<Result<Reply>> Propose(Request request, Term term, Instant deadline);
  /// What the store says; an error of the state ends this replica.
  Result<Reply> Look(const Request& request);
  template <class T>
  Result<T> Checked(Result<T> result) {
    const bool damaged = !result && (result.error().code == ErrorCode::kCorruptState ||
                                     result.error().code == ErrorCode::kIo);
    if (damaged) group_->replica().OnDamage(result.error());
    return result;
  }
  /// Waits for a change of the stream ("": of any), or of the subscription with that GroupKey ("":
  /// none). False at `until`, or when this replica goes.
  runtime::Task<bool> AwaitChange(std::string stream, std::string group, Instant until);
  void OnChanged(const events::Store::Changes& changes);
  using Waiters = std::multimap<std::string, runtime::Slot<bool>*, std::less<>>;
  static void Wake(const Waiters& waiters, std::string_view key);
  void WakeAll();

  // event_consumers.cc
  runtime::Task<Result<Reply>> Give(Request request, Term term, Instant deadline);
  runtime::Task<Result<bool>> AwaitGivable(events::Group group, Instant until, bool takes);
  runtime::Task<Result<Reply>> Take(events::Group group, std::uint32_t max, Term term,
                                    Instant deadline);
  Result<std::size_t> Admit(const events::Group& group, const events::Receive& receive);
  bool HasLeft(const events::Group& group, const events::Receive& receive) const;
  /// Null: it has left, or has no name. Valid until the next suspension.
  Consumer* FindConsumer(const Request& request);
  class PlaceInLine;
  class Taking;
  runtime::Task<Result<bool>> AwaitTurn(const Request* request, Instant until);
  void CountConsumers(Reply& reply);

  // event_in_order.cc
  /// A subscription that keeps the order of streams, while this replica leads in a term.
  struct Ordered {
    Ordered(runtime::Executor& executor, Term the_term) : term(the_term), free(executor) {}
    bool IsUnused(Instant now) const { return !busy && wanted_until < now; }

    const Term term;
    bool current = false;  ///< all that earlier leaders did is known here
    bool busy = false;     ///< consumers are served one after the other
    runtime::Notification free;
    Instant wanted_until{};
    /// It was nobody's turn when so many were taken: unless that changes, nobody looks until then.
    std::size_t blocked_with = 0;
    Instant blocked_until{};
    std::map<std::int64_t, std::string> streams;  ///< of the events that are taken
  };
  runtime::Task<Result<Reply>> GiveInOrder(Request request, Term term, Instant until,
                                           Instant deadline);
  runtime::Task<Result<Reply>> ServeInOrder(Ordered* ordered, const Request* request,
                                            Instant deadline);
  /// Which of those that are held back, or were `taken` just now, it is the turn of.
  Result<Reply> ChooseInOrder(Ordered& ordered, const Request& request, const Reply& taken);
  /// Until the next command.
  Result<const streams::GivenRecords*> GivenOf(const events::Group& group);

  runtime::Task<Result<runtime::JobStep>> Scavenge();

  const GroupHost& host_;
  runtime::World& world_;
  const ShardId shard_;
  const LeaderCalls<Request, Reply, events::Answer> leader_;
  events::Store store_;
  Waiters stream_waiters_;
  Waiters group_waiters_;
  bool led_ = false;  // at the last change
  /// Of each subscription, the consumers that wait, by when they were served and when they came.
  std::map<std::string, std::map<std::pair<std::uint64_t, std::uint64_t>, runtime::Notification*>>
      lines_;
  std::uint64_t arrivals_ = 0;
  std::map<std::string, std::uint64_t> taking_;  // events that proposals under way ask for
  std::deque<events::Trim> trims_;               // found, and not applied yet
  std::string scavenged_;                        // the last stream whose ages were looked at
  bool more_trims_ = false;
  int scavenged_pages_ = 0;
  bool stopped_ = false;
  bool being_restored_ = false;
  std::uint64_t deliveries_ = 0;                // replies with events, to any consumer
  std::map<std::string, Consumers> consumers_;  // by subscription; of the term that it leads in
  std::map<std::string, std::shared_ptr<Ordered>> ordered_;  // the same
  std::unique_ptr<RaftGroup> group_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
