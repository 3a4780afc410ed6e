#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include "check/trace.h"
#include "verify/protocols/kafka_client.h"

namespace coterie::verify {

/// Performs a poll or a read of check/log.h with one fetch.
Task<Status> KafkaPoll(KafkaClient* client, check::Action* poll, bool read_committed);

/// Commits an offset of partition 0 for a group without members.
Task<Status> KafkaCommitOffset(KafkaClient* client, std::string group, std::int64_t offset);
/// nullopt: the group has committed none.
Task<Result<std::optional<std::int64_t>>> KafkaFetchOffset(KafkaClient* client, std::string group);

}  // namespace coterie::verify
