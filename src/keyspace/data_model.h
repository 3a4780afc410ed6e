#pragma once

#include <string_view>

#include "base/status.h"
#include "keyspace/promise.h"

namespace coterie::keyspace {

/// The partition that `--model NAME` stands for. Error kInvalidArgument, which lists the names.
Result<Partition> ParseDataModel(std::string_view name);

/// Whether `after` is `before` converted to the Redis model.
constexpr bool ConvertsToRedis(const Promise& before, const Promise& after) {
  return before.partition == Partition::kUsual && after.partition == Partition::kBySlot;
}

}  // namespace coterie::keyspace
