#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clock/hybrid.h"
#include "node/kind/ranges.h"
#include "runtime/scope.h"
#include "service/redis/raft.h"
#include "service/redis/read_records.h"

namespace coterie::redis::ordered {

/// Runs jobs on one keyspace that is partitioned by range, from any node: each is one serializable
/// transaction over whatever shards its keys are in. It is decided on what has been read, and again
/// if that was not all, or if others were faster. Jobs that change a key while one of this node's
/// does share the next transaction: so those of one node do not stand in each other's way.
class RangeJobs {
 public:
  /// `ranges`: null, this node coordinates no transactions. All outlive it.
  RangeJobs(runtime::World& world, Cursors& cursors, Scripting& scripting,
            std::function<node::Ranges*()> ranges, std::string keyspace);

  /// A command, or the commands of one connection in their order: one transaction, or, if one of
  /// them is refused, one each. Their encoded replies.
  runtime::Task<std::string> RunOne(Context context, OwnedWords words);
  runtime::Task<std::vector<std::string>> RunTogether(std::vector<Request> requests);
  /// The same of one job, an EXEC say.
  runtime::Task<std::string> Run(Job job);
  /// A command as a part of a serializable transaction that somebody else commits; its reply in
  /// RESP2. Errors: those of RangeTransaction, kTooLarge.
  runtime::Task<Result<std::string>> RunIn(node::RangeTransaction* transaction,
                                           QueuedCommand command,
                                           std::optional<RequestAccount> memory = std::nullopt);
  /// As Ranges::Run, while all other writers of `key` wait.
  runtime::Task<Status> RunLocked(std::string key, node::Ranges::Body body, RequestAccount memory,
                                  Instant deadline);
  /// WATCH: a version says when the key was looked at.
  runtime::Task<Result<std::vector<Watched>>> Watch(std::vector<std::string> keys,
                                                    Instant deadline);
  /// The keyspace's number; another one's if it is made anew.
  std::int64_t database = 0;
  /// Expired keys stay while this holds.
  std::function<bool()> being_restored = [] { return false; };
  runtime::Task<Result<ExpiringKeys>> CountExpiring(Instant deadline);

 private:
  struct Decided {
    std::vector<std::string> replies;
    std::vector<std::pair<std::string, std::optional<std::string>>> writes;  ///< by place
    std::vector<View::Message> messages;
    std::uint64_t expired_keys = 0;
    std::int64_t expires_at_ms = kNever;  ///< the first key that it has given a time to live
    /// No job was done: fields that have expired go first, of these hashes too.
    std::optional<std::set<std::string>> overdue;
  };
  static constexpr std::int64_t kNever = ExpiryPasses::kNever;
  struct Done {
    std::vector<std::string> replies;
    clock::HybridTime at;
  };
  /// What is the same however often one state is looked at.
  struct Draw {
    std::int64_t now_ms;
    std::uint64_t seed;
    std::vector<std::int64_t> dates{};
  };

  // range_lines.cc
  using Line = std::deque<std::shared_ptr<Waiting>>;
  /// Runs them when their turn has come, in this order.
  runtime::Task<std::vector<std::string>> RunInLine(std::string key, std::vector<Job> jobs);
  runtime::Task<void> Drive(std::string key);
  Line TakeNext(Line& line);

  /// One transaction, or, if one of them is refused, one each.
  runtime::Task<std::vector<std::string>> RunAll(std::vector<Job> jobs);
  runtime::Task<Result<Done>> Decide(const std::vector<Job>* jobs);
  runtime::Task<Result<Done>> DecideOnce(const std::vector<Job>* jobs);
  /// If there are `overdue` hashes it only removes fields of those.
  runtime::Task<Status> Try(node::RangeTransaction* transaction, const std::vector<Job>* jobs,
                            const std::set<std::string>* overdue, Decided* decided);
  /// Throws NotRead.
  Result<Decided> Execute(const Records& records, const std::vector<Job>& jobs,
                          const std::set<std::string>& overdue, Draw& draw);
  runtime::Task<Result<bool>> IsAsWatched(node::RangeTransaction* transaction,
                                          const std::vector<Watched>* watched);
  runtime::Task<Result<clock::HybridTime>> Transact(node::Ranges::Body body, Instant deadline);

  // large_removals.cc
  /// Removes a collection of any size that has expired, or, if it may be `live`, has not. False:
  /// there is no such.
  runtime::Task<Result<bool>> RemoveLarge(std::string key, bool live);
  /// A DEL or UNLINK that was `refused` as too large: key by key.
  runtime::Task<std::string> Delete(Job job, Error refused);

  // range_keys.cc
  /// KEYS, or DBSIZE if there is no pattern, at one moment and in short turns.
  runtime::Task<std::string> AllKeys(std::optional<std::string> pattern, int protocol,
                                     Instant deadline, RequestAccount account);
  /// FLUSHDB: at once, or, of more than 10,000 records, one part after the other.
  runtime::Task<std::string> Flush(int protocol, Instant deadline);
  /// One step of the job that removes expired keys, once commands have come through this node.
  runtime::Task<Result<runtime::JobStep>> ExpireSome();
  /// Returns how many keys of the next page were due.
  runtime::Task<Result<std::size_t>> SweepSome(Instant deadline);
  runtime::Task<Status> FlushSome(std::string* from, Instant deadline);

  runtime::World& world_;
  Cursors& cursors_;
  Scripting& scripting_;
  const std::function<node::Ranges*()> ranges_;
  const std::string keyspace_;
  ExpiryPasses passes_{100us};
  KeyReader sweep_{"", ""};            // of the present pass
  std::map<std::string, Line> lines_;  // by key; each has a driver
  SampleIndexes sample_indexes_;
  runtime::Scope scope_;
};

}  // namespace coterie::redis::ordered
