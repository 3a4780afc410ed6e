#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "mesh/registry.h"

namespace coterie::mesh {

/// Runs commands on a registry to find out what they would change. Each command sees the effects of
/// those before it, and the destructor takes all of them back. Nothing else may use the registry
/// meanwhile.
class Draft {
 public:
  static constexpr std::size_t kRegistryBytesMax = 128u << 20;
  static constexpr std::size_t kCommandBytesMax = 3u << 20;

  explicit Draft(Registry& registry) : registry_(registry), index_(registry.index()) {}
  Draft(const Draft&) = delete;
  Draft& operator=(const Draft&) = delete;
  ~Draft() { RollBack(0); }

  /// A command that fails or has a conflict changes nothing. Errors: kInvalidArgument, kKeyNotFound
  /// (it names something that is absent), kPermissionDenied, kTooLarge, kQuota, kContended.
  Result<Reply> Apply(const Command& command);

  Changes changes() const;
  /// The size of the changes in the log.
  std::size_t bytes() const { return bytes_; }
  /// Of the last command that changed anything, or of the one that is running.
  std::uint64_t index() const { return index_; }

  // For the commands.
  const Registry& registry() const { return registry_; }
  /// An empty record with that key if there is none.
  Record Copy(const std::string& key) const;
  /// Like Registry::Scan, but stays valid across changes.
  std::vector<RecordPtr> List(const std::string& prefix) const;
  /// Sets the record's indexes. Storing what is there already is no change.
  void Put(Record record);
  void Remove(const std::string& key);

 private:
  struct Step {
    std::string key;
    RecordPtr before;
    RecordPtr after;
  };
  Status Run(const Command& command, Reply& reply);
  void RollBack(std::size_t steps);

  Registry& registry_;
  std::uint64_t index_;
  std::vector<Step> steps_;
  std::size_t bytes_ = 0;
};

/// The check that Consul's clients expect of every agent. It always passes.
inline constexpr char kAgentCheck[] = "serfHealth";
/// The conflict of a lock request whose session does not exist.
inline constexpr char kInvalidSession[] = "invalid session";
inline constexpr std::size_t kTransactionReplyBytesMax = 16u << 20;

// catalog_commands.cc
void EnsureHost(Draft& draft, const Command& command);
Status Register(Draft& draft, const Command& command);
Status Deregister(Draft& draft, const Command& command);
Status UpdateCheck(Draft& draft, const Command& command);

// queries.cc
Status ChangeQuery(Draft& draft, const QueryChange& change);

// lock_commands.cc
Status CreateSession(Draft& draft, const Session& session);
void DestroySession(Draft& draft, const std::string& id);
/// Destroys the host's sessions of which a check is critical or gone.
void InvalidateSessions(Draft& draft, const std::string& host);
Status TransactKeys(Draft& draft, const KeyTransaction& transaction, Reply& reply);

}  // namespace coterie::mesh
