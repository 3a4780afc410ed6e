#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/host/shard_locator.h"
#include "node/kind/registers.h"

namespace coterie::node {

/// The registers of a keyspace that another reactor of this node has. A Paxos value remembers only
/// one change of each node, so a second proposer here could have a change applied twice.
class ReactorRegisters final : public Registers {
 public:
  /// `locator` outlives this.
  ReactorRegisters(const ShardLocator& locator, std::string keyspace)
      : locator_(locator), keyspace_(std::move(keyspace)) {}

  runtime::Task<Result<std::optional<Value>>> Read(std::string key, Instant deadline) override;
  /// `decide` runs on the caller's reactor, and its result is applied by compare-and-swap.
  runtime::Task<Result<std::optional<Value>>> Update(std::string key, Decide decide,
                                                     Instant deadline) override;
  runtime::Task<Result<std::vector<std::string>>> Keys(std::string after, std::size_t max,
                                                       Instant deadline) override;
  runtime::Task<Result<SalvagedPage>> Salvage(ShardId shard, std::optional<std::string> after,
                                              Instant deadline) override;

 private:
  template <class T, class Work>
  runtime::Task<Result<T>> RunAtOwner(Work work) const;

  const ShardLocator& locator_;
  const std::string keyspace_;
};

}  // namespace coterie::node
