#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "node/kind/ranges.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"
#include "service/saga/writers.h"
#include "txn/saga/fold.h"

namespace coterie::node {

using SagaDefinitionPtr = std::shared_ptr<const saga::Definition>;

/// One change of a saga.
struct SagaChange {
  std::string id;
  /// What has happened to it; empty: time has passed. Its error ends the change without effect.
  std::function<Status(saga::Fold&)> edit{};
  enum class Hand : std::uint8_t {
    kMine,  ///< of its coordinator: only if `epoch` is still the newest one
    kTake,  ///< whoever coordinated it is dead: this node does from now on
    kFind,  ///< anybody's: this node coordinates it from now on, unless another has calls under way
  };
  Hand hand = Hand::kFind;
  std::uint64_t epoch = 0;
  std::set<saga::Attempt> under_way{};  ///< with kMine
  /// With kTake: it is where it was found; otherwise nothing happens.
  std::uint64_t due_ms = 0;
  /// What else is changed, and only together with it.
  std::function<runtime::Task<Status>(RangeTransaction&)> also{};
  /// It begins so, with the newest version of that definition, if there is none with its id.
  struct Fresh {
    std::string definition;
    std::string input;
  };
  std::optional<Fresh> fresh{};
  bool leave = false;  ///< what follows from it is left to its coordinator
};

/// A saga as it stands, and what follows.
struct SagaChanged {
  saga::Instance instance;
  SagaDefinitionPtr definition;
  std::vector<saga::Order> orders;  ///< calls that this node has to make now
  bool mine = false;                ///< this node coordinates it, and it has not ended
  std::uint64_t next_ms = 0;        ///< then: when something follows by time alone
  bool created = false;
  bool ended = false;  ///< with this change; so `stuck`
  bool stuck = false;
  std::vector<std::string> others;  ///< sagas that have something to do because of it
};

/// The sagas of one keyspace as rows of it. A change is in one transaction, and all that a saga
/// does to the keyspace itself is part of that: operations on keys, tasks for workers, sagas that
/// are steps. Changes that come at one time share theirs.
class SagaStore {
 public:
  /// All outlive it.
  struct Host {
    runtime::World& world;
    NodeId self;
    Ranges& ranges;
    SagaWriters& writers;
  };
  SagaStore(Host host, std::string keyspace)
      : host_(host), keyspace_(std::move(keyspace)), written_(host.world.executor()) {}

  const std::string& keyspace() const { return keyspace_; }
  std::uint64_t NowMs() const;

  /// Errors: ErrorCode::kNoSaga, those of `edit` and `also` (not applied), and those of a
  /// transaction.
  runtime::Task<Result<SagaChanged>> Change(SagaChange change, Instant deadline);
  /// The saga, and its definition. Error ErrorCode::kNoSaga.
  runtime::Task<Result<SagaChanged>> Find(std::string id, Instant deadline);

  struct Defined {
    std::string name;
    std::uint32_t version = 0;
  };
  /// The same text again is the same version. Errors: those of ParseDefinition; kInvalidArgument:
  /// sagas would begin each other in a circle.
  runtime::Task<Result<Defined>> Define(std::string json, Instant deadline);
  runtime::Task<Result<std::vector<Defined>>> Definitions(Instant deadline);
  /// The names of the definitions that call a remote IP address, unless Define has confirmed it.
  /// `saga apply` of format version 9 replaced host names by their addresses, and left no trace.
  runtime::Task<Result<std::vector<std::string>>> UnconfirmedAddresses(Instant deadline);

  /// Any reads and writes of rows, as Ranges::Run.
  runtime::Task<Status> Run(Ranges::Body body, Instant deadline);
  /// A transaction that locks what it changes, and is not sent back for what others do beside it.
  Result<std::unique_ptr<OpenTransaction>> Begin(Instant deadline) {
    return host_.ranges.Begin(keyspace_, {.isolation = txn::Isolation::kReadCommitted}, deadline);
  }

 private:
  struct Before;
  using Instance = saga::Instance;
  runtime::Task<Status> DoChange(RangeTransaction* transaction, const SagaChange* change,
                                 SagaChanged* out);
  runtime::Task<Status> Advance(RangeTransaction* transaction, saga::Fold* fold, SagaChanged* out);
  /// What can be done within the transaction; nullopt: somebody will answer later.
  runtime::Task<Result<std::optional<saga::Answer>>> Obey(RangeTransaction* transaction,
                                                          saga::Order order, SagaChanged* out);
  runtime::Task<Result<saga::Answer>> OperateOn(RangeTransaction* transaction, saga::Answer answer,
                                                std::string operations);
  runtime::Task<Result<std::optional<saga::Answer>>> BeginChild(RangeTransaction* transaction,
                                                                saga::Answer answer,
                                                                std::string input,
                                                                SagaChanged* out);
  runtime::Task<Result<std::optional<saga::Answer>>> UndoChild(RangeTransaction* transaction,
                                                               saga::Answer answer,
                                                               SagaChanged* out);
  runtime::Task<Status> TellParent(RangeTransaction* transaction, SagaChanged* out);

  runtime::Task<Result<std::optional<Instance>>> Load(RangeTransaction* transaction,
                                                      std::string id);
  runtime::Task<Result<SagaDefinitionPtr>> DefinitionOf(RangeTransaction* transaction,
                                                        std::string name, std::uint32_t version);
  runtime::Task<Result<std::uint32_t>> NewestVersion(RangeTransaction* transaction,
                                                     std::string name);
  runtime::Task<Status> DoDefine(RangeTransaction* transaction, const saga::Definition* definition,
                                 const std::string* json, Defined* out);
  runtime::Task<Status> ListUnconfirmed(RangeTransaction* transaction,
                                        std::vector<std::string>* names);
  /// Error ErrorCode::kNoSaga.
  runtime::Task<Result<SagaDefinitionPtr>> Newest(RangeTransaction* transaction, std::string name);
  runtime::Task<Status> DoFind(RangeTransaction* transaction, const std::string* id,
                               SagaChanged* out);
  Status Save(RangeTransaction& transaction, const Before& before, Instance& instance,
              std::uint64_t due_ms);

  // together.cc
  struct Job;
  using Jobs = std::vector<std::shared_ptr<Job>>;
  runtime::Task<void> Gather();
  runtime::Task<void> Write(Jobs jobs);
  /// Takes those out that are too much for one transaction.
  runtime::Task<Status> WriteTogether(Jobs* jobs);

  const Host host_;
  const std::string keyspace_;
  std::map<std::pair<std::string, std::uint32_t>, SagaDefinitionPtr> definitions_;
  std::deque<std::shared_ptr<Job>> waiting_;  // one for each caller, who are bounded
  bool gathering_ = false;
  runtime::Notification written_;
  runtime::Scope scope_;  // last: its tasks refer to all of the above
};

/// What is wrong with keys or operations themselves: the same would be answered again.
bool IsRefusal(ErrorCode code);

/// Settles which moment a transaction reads that has read nothing yet. A scan that came first would
/// wait for all writes that are under way in its part, and, if that takes long, would be asked
/// again for what is there by then: where many write it might never end.
runtime::Task<Status> SettleMoment(RangeTransaction* transaction);

}  // namespace coterie::node
