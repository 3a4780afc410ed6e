#pragma once

// Each group and each transactional ID is coordinated by one reactor of its node, chosen by a hash
// of the name. These functions take a connection's requests there.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "door/kafka/call.h"

namespace coterie::door::kafka {

/// As kafka::Answer, on another reactor. That one gets a copy of the client's identity, but none of
/// the connection's sessions. Destroying the task cancels a request that waits.
runtime::Task<std::optional<BufferChain>> Forward(Call* call, std::size_t reactor, std::int16_t key,
                                                  std::int32_t correlation, std::string_view body);

// The Coordinator's calls from any reactor, for requests that can name several groups.

runtime::Task<Coordinator::Answer<Coordinator::View>> DescribeGroup(const Call& call,
                                                                    std::string_view group);
runtime::Task<Coordinator::Answer<Coordinator::Positions>> PositionsOfGroup(const Call& call,
                                                                            std::string_view group);
runtime::Task<KafkaError> RemoveGroup(const Call& call, std::string_view group);

}  // namespace coterie::door::kafka
