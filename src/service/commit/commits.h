#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "net/service_client.h"
#include "node/host/failure_detector.h"
#include "node/route/directory.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "service/commit/commit_run.h"

namespace coterie::node {

/// Bounds of one transaction with participants outside of the cluster, and of a node that
/// coordinates them.
struct CommitLimits {
  static constexpr int kParticipantsMax = 32;
  static constexpr std::size_t kRecordBytesMax = 64u << 10;  ///< payloads and operations included
  static constexpr std::size_t kIdBytesMax = 64;
  static constexpr Duration kVoteWithinMax = std::chrono::hours(1);
  static constexpr std::size_t kRunningMax = 1000;  ///< on one node; more are refused
  static constexpr std::size_t kListedMax = 50;
  static constexpr Duration kKeptFor = std::chrono::hours(1);  ///< what ended, for those who ask
};

/// 1 to CommitLimits::kIdBytesMax letters, digits, '-', '_' and '.'. Error kInvalidArgument.
Status CheckTransactionId(std::string_view id);

/// Commits transactions whose participants are services outside of the cluster. Whichever node is
/// asked coordinates; if it dies, another goes on from the record that is in a keyspace. Single
/// reactor.
class Commits {
 public:
  /// All outlive it. `credentials`: for participants with https; null: none.
  struct Host {
    runtime::World& world;
    const Directory& directory;
    const FailureDetector& detector;
    security::Credentials* credentials = nullptr;
  };
  explicit Commits(Host host) : host_(std::move(host)), client_(host_.world, host_.credentials) {}
  ~Commits() { scope_.Cancel(); }

  /// From now on it looks for transactions that nobody coordinates.
  void Start();

  /// `wanted` names an id, a protocol, participants with their payloads, and operations. Answers
  /// when it is decided, or at `deadline` as far as it has come: it goes on. The same asked once
  /// more is the same transaction. Errors: kInvalidArgument, kTooLarge, kOverloaded, kNoKeyspace,
  /// kUnimplemented, kTransactionExists (not applied), and those of a write (perhaps unknown).
  runtime::Task<Result<commit::Record>> Begin(std::string keyspace, commit::Record wanted,
                                              Duration vote_within, Instant deadline);
  /// Errors: ErrorCode::kNoTransaction, kNoKeyspace, kUnimplemented, and those of a read.
  runtime::Task<Result<commit::Record>> Find(std::string keyspace, std::string id,
                                             Instant deadline);
  /// Open ones, or those that ended within kKeptFor, by id; at most kListedMax after `after`.
  runtime::Task<Result<std::vector<commit::Record>>> List(std::string keyspace, bool ended,
                                                          std::string after, Instant deadline);
  /// Ends one that is decided without waiting for participants any longer: they are told no more.
  /// One that there is not never will be: its name is taken, as aborted. Errors: kInvalidArgument:
  /// it is not decided; as Find.
  runtime::Task<Result<commit::Record>> GiveUp(std::string keyspace, std::string id,
                                               Instant deadline);

 private:
  using Name = std::pair<std::string, std::string>;  // keyspace, id

  struct Beginning;
  Result<std::shared_ptr<CommitRecords>> RecordsOf(const std::string& keyspace) const;
  Result<std::shared_ptr<CommitRecords>> Check(const std::string& keyspace,
                                               const commit::Record& wanted,
                                               Duration vote_within) const;
  std::shared_ptr<CommitRun> Run(const std::string& keyspace,
                                 std::shared_ptr<CommitRecords> records, commit::Record record);
  runtime::Task<void> DriveToEnd(Name name, std::shared_ptr<CommitRun> run);
  std::vector<std::string> AskAt(const std::string& keyspace, const std::string& id) const;

  // watch.cc: what others have left behind
  runtime::Task<void> Watch();
  std::set<NodeId> Away() const;
  std::vector<std::string> KeyspacesToWatch(bool all) const;
  runtime::Task<Status> TakeUpAll(std::string keyspace, runtime::Job* job);
  runtime::Task<Status> TakeUp(std::string keyspace, std::shared_ptr<CommitRecords> records,
                               commit::Record record);
  /// Errors: those of keyspaces whose first shard is here. `*all`: no keyspace has failed.
  runtime::Task<Status> Sweep(bool first, runtime::Job* job, bool* all);
  /// One page of ended transactions.
  runtime::Task<Result<runtime::JobStep>> ForgetOld();
  /// Removes the old ones of the page after `after`, and returns the whole page.
  runtime::Task<Result<std::vector<commit::Record>>> ForgetPage(std::string keyspace,
                                                                std::string after);

  const Host host_;
  net::ServiceClient client_;
  std::map<Name, std::shared_ptr<CommitRun>> running_;
  std::multiset<Name> beginning_;
  std::size_t calls_ = 0;  // to participants, under way
  bool look_soon_ = true;
  std::vector<std::string> unpurged_;  // the keyspaces that ForgetOld has yet to finish, last first
  std::string purged_through_;         // the last ID that it has seen in the current one
  runtime::Scope scope_;
};

}  // namespace coterie::node
