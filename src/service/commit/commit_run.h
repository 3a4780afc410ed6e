#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "runtime/scope.h"
#include "runtime/sync.h"
#include "service/commit/participants.h"
#include "service/commit/records.h"
#include "txn/commit_protocol.h"

namespace coterie::node {

/// What has become of a transaction, as far as its record says; nullopt: it is open.
std::optional<atomic_commit::Decision> DecisionOf(const commit::Record& record);
/// A participant that ended it against the decision: it does not keep its word.
bool Contradicts(const commit::Record& record, const commit::Participant& participant);

/// One transaction that this node coordinates: its core, the log it writes to, and what its
/// participants are asked. Single reactor.
class CommitRun {
 public:
  struct Host {
    runtime::World& world;
    net::ServiceClient* client = nullptr;
    std::shared_ptr<CommitRecords> records;
    std::string transaction;       ///< "KEYSPACE/ID", as participants know it
    std::vector<std::string> ask;  ///< where they may ask
    std::size_t& calls;            ///< to participants, under way on this node
  };
  /// `record` names this node as its coordinator.
  CommitRun(Host host, commit::Record record);

  /// Until every participant has ended it and the record says so, or it is somebody else's.
  runtime::Task<void> Drive();
  bool over() const { return over_; }
  /// After every step.
  runtime::Notification& changed() { return changed_; }
  /// What is known here, which is more than the log has.
  commit::Record Seen() const;

 private:
  void Dispatch();
  runtime::Task<void> Ask(atomic_commit::Order order);
  runtime::Task<void> Choose(atomic_commit::Choice choice);
  /// Changes the record, however long the keyspace takes nothing. nullopt: it is not this run's
  /// any more.
  runtime::Task<std::optional<commit::Record>> Insist(CommitRecords::Edit edit);
  runtime::Task<Result<commit::Record>> ChooseWithOperations(atomic_commit::Choice choice);
  bool IsMine(const commit::Record& record) const;
  CommitRecords::Edit Choosing(atomic_commit::Choice choice, std::string reason) const;
  std::string WhyNot() const;
  void WriteDown(commit::Record& record) const;
  Instant Now() { return host_.world.Now(); }

  const Host host_;
  commit::Record record_;
  const std::unique_ptr<atomic_commit::Coordinator> core_;
  std::vector<std::string> trouble_;  // by participant: why it has not answered
  bool over_ = false;
  bool lost_ = false;  // it is somebody else's
  runtime::Notification changed_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
