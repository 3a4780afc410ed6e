#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/host/failure_detector.h"
#include "node/host/peers.h"
#include "node/host/per_reactor.h"
#include "node/route/directory.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "service/saga/rows.h"
#include "service/saga/saga_calls.h"
#include "service/saga/saga_store.h"

namespace coterie::node {

class Sagas;

/// The sagas of one keyspace as one reactor coordinates them. Those that it works on are in memory;
/// those that wait for a time, a signal or a worker are rows, which any node goes on with. A saga
/// belongs to the reactor that a hash of its ID selects, and calls about it are forwarded there.
class SagaCoordinator {
 public:
  static constexpr std::size_t kWorkedOnMax = 500;  ///< on a node; others wait for their turn
  static constexpr std::size_t kListedMax = 100;
  static constexpr std::size_t kGivenMax = 100;  ///< tasks at once

  /// All outlive it.
  struct Host {
    SagaStore::Host store;
    SagaCallers callers;
    const Directory& directory;
    const FailureDetector& detector;
    const Peers& peers;
    const PerReactor<Sagas>& reactors;
  };
  /// How many sagas the keyspace's coordinators on all reactors work on.
  using Load = std::shared_ptr<std::atomic<std::size_t>>;
  SagaCoordinator(Host host, std::string keyspace, ShardId first_shard, Load load);
  ~SagaCoordinator();

  SagaStore& records() { return store_; }
  /// Which keyspace of that name it is for.
  ShardId first_shard() const { return first_shard_; }
  /// How many it works on.
  std::size_t size() const { return runs_.size(); }

  /// For a saga that nobody has named.
  std::uint64_t NewId() { return host_.store.world.random().Next(); }
  /// Begins one, with the newest version of its definition; with the id and input of one that there
  /// is it answers that. Errors: ErrorCode::kNoSaga, ErrorCode::kSagaExists, kInvalidArgument,
  /// kTooLarge.
  runtime::Task<Result<SagaChanged>> Begin(std::string definition, std::string id,
                                           std::string input, Instant deadline);
  /// As it stands; if it has not ended, once it has, or at `until`. Error ErrorCode::kNoSaga.
  runtime::Task<Result<SagaChanged>> Find(std::string id, Instant until, Instant deadline);
  using Edit = std::function<Status(saga::Fold&)>;
  /// Tells a saga something, and has what follows begin. `edit` and `also` may run on another
  /// reactor, so they own what they use. Errors: ErrorCode::kNoSaga, those of `edit`.
  runtime::Task<Result<SagaChanged>> Tell(
      std::string id, Edit edit, Instant deadline,
      std::function<runtime::Task<Status>(RangeTransaction&)> also = {});

  struct Page {
    std::vector<saga::Instance> sagas;  ///< without steps, input and signals
    std::string next;                   ///< where to go on; "": there are no more
  };
  /// By id, after `after`; `state` "": any. A page may be short though there are more.
  runtime::Task<Result<Page>> List(std::string state, std::string after, Instant deadline);

  /// A task that a worker has until its lock ends.
  struct Given {
    std::string receipt;  ///< who settles it shows this
    saga::Task task;
    std::string key;  ///< the same, however often it is given
  };
  /// Tasks that nobody else has, waiting until `until` for one. Error kInvalidArgument.
  runtime::Task<Result<std::vector<Given>>> TakeTasks(std::string queue, std::size_t max,
                                                      Duration lock, Instant until,
                                                      Instant deadline);
  /// What has become of it. `answer.attempt` is filled in here. Errors: ErrorCode::kSagaState:
  /// somebody else has it by now, or it is not wanted any more.
  runtime::Task<Status> SettleTask(std::string receipt, saga::Answer answer, Instant deadline);
  /// Has it for longer; answers the new receipt. Errors: as SettleTask.
  runtime::Task<Result<std::string>> RenewTask(std::string receipt, Duration lock,
                                               Instant deadline);

  /// From now on it takes up what waited for its time, and what others have left behind. Only on
  /// the first reactor, which finds the due sagas of all.
  void Start();

 private:
  struct Run;
  class Beginning;

  void Work(SagaChanged changed);
  runtime::Task<void> Drive(std::shared_ptr<Run> run);
  runtime::Task<bool> GoOn(Run* run);
  runtime::Task<void> Call(Run* run, saga::Order order);
  /// What follows from a change: this node works on it, and others that it concerns go on.
  void Follow(SagaChanged changed);
  void Wake(const std::vector<std::string>& ids);
  runtime::Task<void> WakeUp(std::string id);
  void Count(const SagaChanged& changed);
  bool HasRoom() const { return *load_ < kWorkedOnMax; }
  /// After each change of `runs_` or `beginning_`.
  void UpdateLoad();
  Instant InstantOf(std::uint64_t ms) const;
  void LookAt(Instant at);
  /// Something is not known to have come about: all that is due is looked at once more.
  void LookAgain();

  // on_reactor.h. `work` is given the keyspace's coordinator on that reactor.
  const ReactorShare& share() const { return host_.reactors.share(); }
  template <class T, class Function>
  runtime::Task<Result<T>> AskReactor(std::size_t reactor, Instant deadline, Function work);
  template <class Function>
  void PostToReactor(std::size_t reactor, Function work);

  // watch.cc
  runtime::Task<void> Watch();
  std::set<NodeId> Away() const;
  runtime::Task<Status> FindLeftBehind(std::set<NodeId> away);
  runtime::Task<Status> TakeDue(NodeId coordinator);
  /// Starts each saga on its reactor. Returns the due time of the earliest one that was not started
  /// because its reactor is at capacity, or UINT64_MAX.
  runtime::Task<Result<std::uint64_t>> Distribute(std::vector<saga_rows::DueParts> due);
  std::uint64_t TakeUpAll(const std::vector<saga_rows::DueParts>& due);
  runtime::Task<void> TakeUp(std::string id, std::uint64_t due_ms);
  /// Whether this node has the first shard, and so looks after the keyspace as a whole.
  bool MaintainsKeyspace() const;
  runtime::Task<Result<runtime::JobStep>> ForgetOld();
  /// Keeps the condition kSagaFixedAddress up to date.
  runtime::Task<void> ReportFixedAddresses();

  const Host host_;
  SagaStore store_;
  const ShardId first_shard_;
  const Load load_;
  std::size_t counted_ = 0;  // this reactor's part of `load_`
  Counter& steps_;
  std::map<std::string, std::shared_ptr<Run>> runs_;
  std::multiset<std::string> beginning_;  // or being taken up: not known yet whose they are
  std::set<NodeId> left_behind_;          // coordinators whose sagas are this node's to take up
  /// Which of a coordinator's rows need not be looked at: removed ones are passed one by one.
  struct Looked {
    std::uint64_t first_ms = 0;  // none is there before
    std::uint64_t until_ms = 0;  // those before were taken up
  };
  std::map<NodeId, Looked> looked_;
  bool again_ = false;  // some that were taken up may still be there
  Instant look_at_{};
  /// Where the rows of a queue begin: the same for workers.
  struct QueueBegin {
    std::string key;
    Instant until{};  // then all of it is looked at again
  };
  std::map<std::string, QueueBegin> queue_begins_;
  runtime::Notification look_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
