#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "door/redis/wire/namespace.h"
#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "service/redis/executor.h"
#include "service/redis/following.h"

namespace coterie::door::redis {

class Connection;
struct DoorState;

/// What one connection has asked for with CLIENT TRACKING.
struct TrackingOptions {
  bool broadcast = false, opt_in = false, opt_out = false, no_loop = false;
  bool caching = false;        ///< CLIENT CACHING was said of the next command
  bool reads = false;          ///< it may have cached something
  bool broken = false;         ///< the client that is told in its place is gone
  std::uint64_t redirect = 0;  ///< 0: it is told itself
  std::set<std::string, std::less<>> prefixes;
  std::vector<std::string> queued;  ///< keys that its transaction will read

  /// A running command and its keys. `read` is null unless it is a script.
  struct Running {
    std::shared_ptr<bool> read;
    std::vector<std::string> keys;
  };
  std::vector<Running> running;
  /// Keys that are tracked only if one of the running scripts turns out to read, and whether each
  /// has changed meanwhile.
  std::map<std::string, bool, std::less<>> provisional;
};

/// Client-side caching: which clients of this node have read which keys of raft keyspaces, so that
/// they can be told once when one changes, through whatever node or door. Clients that were told of
/// keys by prefix cost nothing per key.
///
/// A key is noted before it is read, and what is told while a command is under way goes out behind
/// its reply: so no client keeps what was changed after it read it.
class Tracking {
 public:
  static constexpr std::size_t kKeysMax = 1'000'000;  ///< as Redis has it; CONFIG SET changes it
  static constexpr std::string_view kMaxSetting = "tracking-table-max-keys";

  explicit Tracking(DoorState& door);
  Tracking(const Tracking&) = delete;

  /// CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO.
  void Run(Connection& connection, Words words, Reply& reply);
  /// Before a command of a connection that tracks begins on its keyspace. False, with the error
  /// written: nobody would tell of what it reads there.
  bool OnCommand(Connection& connection, const Command& command, Words words, Reply& reply);
  /// After the suspended commands of a connection that tracks: keeps a script's keys only if it
  /// called a read-only command.
  void AfterCommands(Connection& connection);
  /// Before any command begins on a raft keyspace. The keys of the last write to several keys are
  /// invalidated in the order of its arguments, as in Redis.
  void NoteWriteOrder(const std::string& keyspace, const Command& command, Words words);
  /// FLUSHDB: tells the keyspace's clients to drop their whole caches.
  void InvalidateAll(const std::string& keyspace);
  /// Invalidates keys until no more are tracked than kMaxSetting allows.
  void EnforceKeyLimit();
  /// RESET, or its end.
  void Forget(Connection& connection);

  std::size_t clients() const { return clients_.size(); }
  std::size_t keys() const { return keys_; }
  std::size_t items() const { return items_; }  ///< pairs of a key and a client
  std::size_t prefixes() const;

 private:
  using Readers = std::vector<std::uint64_t>;  // ids of connections
  struct Followed {
    std::map<std::string, Readers, std::less<>> readers;  // by key
    std::string last_dropped;                             // when there were too many keys
    std::map<std::string, std::size_t> write_order;       // see NoteWriteOrder
    runtime::Scope following;                             // last: its task uses everything above
  };

  void Enable(Connection& connection, Words words, Reply& reply);
  void Caching(Connection& connection, std::string_view word, Reply& reply);
  void FollowKeyspace(Connection& connection, const std::string& keyspace);
  /// False: the client had the key already.
  bool Remember(const std::string& keyspace, std::string_view key, std::uint64_t client);
  void DropOne(Followed& followed, std::string_view but);
  void Erase(Followed& followed, std::map<std::string, Readers, std::less<>>::iterator at);
  Connection* Find(std::uint64_t client) const;

  void Take(const std::string& keyspace, const ordered::Changes& changes);
  void TellLost(const std::string& keyspace, bool flushed = false);
  bool OverKeyLimit() const;
  void CountMemory();
  void TellPrefixes(const std::string& keyspace, const ordered::Changes& changes);
  /// `keys` null: everything.
  void Tell(Connection& client, const std::vector<std::string_view>* keys, bool own_write = false);

  DoorState& door_;
  std::set<std::uint64_t> clients_;
  std::map<std::string, Followed> keyspaces_;
  std::size_t keys_ = 0, items_ = 0;
  std::size_t key_bytes_ = 0;
  runtime::MemoryCharge memory_;
};

}  // namespace coterie::door::redis
