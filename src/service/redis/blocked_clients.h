#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/cursors.h"
#include "runtime/scope.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "service/redis/executor.h"
#include "service/redis/waiting.h"

namespace coterie::redis::ordered {

/// As Claimant::losses: the retry does not run, and only cancels its claimant's reservation.
inline constexpr std::uint64_t kWithdrawn = UINT64_MAX;

/// Clients of this node whose commands wait for keys of one raft keyspace to hold something: BLPOP
/// and its like.
///
/// Nothing is taken for who waits. When a key has something, as many of its line as there are
/// elements try again, those that came first, as if their commands had just come; who finds that
/// others were faster keeps its place, and has reserved the next element (key_reservations.h).
///
/// Who reads a stream takes nothing from others: all try when it has more. Of a consumer group as
/// many try as there are new entries, and then, while there was something, one more.
class BlockedClients {
 public:
  /// Runs a command that does not wait, here or at a node with a replica: the encoded reply.
  using RunCommand = std::function<runtime::Task<std::string>(Context context, OwnedWords words)>;

  /// World and cursors outlive it.
  BlockedClients(runtime::World& world, Cursors& cursors, RunCommand run);
  ~BlockedClients();

  /// The encoded reply of a command of the connection that `context.blocked` is of. Destroying the
  /// task takes it out of the lines. A failure on the way, after which nothing was taken for sure,
  /// ends it only if that was its first try, or if the keyspace stays unreachable.
  runtime::Task<std::string> Run(Context context, OwnedWords words);

 private:
  struct FirstReads;
  struct Line;
  struct Waiter;
  class Place;
  /// A key, and for consumer groups of a stream which.
  using LineName = std::pair<std::string, std::string>;

  /// What the words of a command that pops answer where there are no keys, and how long it may
  /// wait, in milliseconds.
  std::int64_t Check(const Context& context, const OwnedWords& words, std::string& reply);
  /// Puts the last ids of streams in the place of "$". "", or why that failed.
  runtime::Task<std::string> NameLast(Context context, OwnedWords* words);
  /// The first try of an XREAD. Many clients that are behind in a stream take turns.
  runtime::Task<std::string> ReadInTurn(Context context, OwnedWords words, std::string stream);
  runtime::Task<std::string> Wait(Context context, Waiter* waiter);
  /// Cancels the reservations that a consumer leaves behind, for which its group would wait in
  /// vain.
  runtime::Task<void> Withdraw(Context context, const Waiter* waiter);
  /// The keys that it names before that of its turn, except those where another client is ahead.
  std::vector<std::string> PreferredKeys(const Waiter& waiter) const;
  /// The `operation` of a first try, or of a retry.
  std::string OperationOf(const Context& context, const Waiter& waiter, bool is_retry);
  /// Its turn has come: "" if it took nothing.
  runtime::Task<std::string> Try(Context context, Waiter* waiter);
  /// What its first try would answer if its keys held nothing that it can take: null or an error.
  runtime::Task<std::string> Look(Context context, const Waiter* waiter);
  /// Follows what the line's key holds.
  runtime::Task<void> Listen(Context context, Line* line);
  /// "" if the keyspace answers a read soon; else its error.
  runtime::Task<std::string> Probe(Context context, std::string key);
  void Note(Line& line, const Held& held);
  /// Gives as many of the line their turn as there is something for.
  void GiveTurns(Line& line);

  runtime::World& world_;
  Cursors& cursors_;
  const RunCommand run_;
  std::uint64_t arrived_ = 0;
  std::uint64_t claimant_id_ = 0;  // drawn on first use
  Instant probed_until_ = Instant::min();
  std::map<std::string, std::weak_ptr<FirstReads>> first_reads_;
  std::map<LineName, std::unique_ptr<Line>> lines_;  // none is empty
};

}  // namespace coterie::redis::ordered
