#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "coterie/effects.pb.h"

namespace coterie::relay {

struct SealedBatch {
  std::string destination;
  std::uint64_t number = 0;
  effects::Batch batch{};
  std::size_t bytes = 0;  ///< of its row's value
};

/// No less than the record takes in a Kafka batch, without the head of that.
std::size_t BatchBytesOf(const effects::Record& record);

/// Divides effects into batches, and keeps the order of each destination's.
class Sealer {
 public:
  /// The largest batch that a topic accepts.
  using TopicLimit = std::function<std::size_t(const std::string& topic)>;
  explicit Sealer(TopicLimit limit_of) : limit_of_(std::move(limit_of)) {}

  void Add(effects::Effect effect);
  /// The sum of the Effect.resolved that were added.
  std::uint64_t resolved() const { return resolved_; }
  /// Numbers the batches from `*last_number` + 1 on, and advances that.
  std::vector<SealedBatch> Finish(std::int64_t producer, std::uint64_t now_ms,
                                  std::uint64_t* last_number);

 private:
  struct OpenBatch {
    std::size_t index = 0;  // in batches_
    std::size_t bytes = 0;
    std::size_t bytes_max = 0;
  };

  const TopicLimit limit_of_;
  std::vector<SealedBatch> batches_;
  std::map<std::string, OpenBatch> open_;  // by destination
  std::uint64_t resolved_ = 0;
};

}  // namespace coterie::relay
