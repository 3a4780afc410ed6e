#pragma once

#include <string>
#include <vector>

#include "node/kind/registers.h"

namespace coterie::redis::ordered {

/// A paxos keyspace without what the cluster keeps there for itself: records of transactions over
/// services outside (service/commit/records.h). Clients neither see, change nor flush them.
class UserRegisters final : public node::Registers {
 public:
  /// `all` outlives it.
  explicit UserRegisters(node::Registers& all) : all_(all) {}

  runtime::Task<Result<std::optional<Value>>> Read(std::string key, Instant deadline) override;
  /// Error, besides those of all registers: kInvalidArgument for the cluster's.
  runtime::Task<Result<std::optional<Value>>> Update(std::string key, Decide decide,
                                                     Instant deadline) override;
  runtime::Task<Result<std::vector<std::string>>> Keys(std::string after, std::size_t max,
                                                       Instant deadline) override;

 private:
  node::Registers& all_;
};

}  // namespace coterie::redis::ordered
