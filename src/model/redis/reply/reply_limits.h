#pragma once

#include <cstddef>
#include <string_view>

#include "base/status.h"

namespace coterie::redis {

/// Reply adds no more strings to a buffer that is larger than this. Such a buffer is incomplete:
/// whoever runs a command replaces it with ReplyTooLarge, and the connection does so last.
inline constexpr std::size_t kReplyBytesMax = std::size_t{128} << 20;
/// Of the replies to pipelined commands that are run together. 256 GETs of the largest value of a
/// raft keyspace fit.
inline constexpr std::size_t kPipelineReplyBytesMax = std::size_t{384} << 20;
/// Of what a command, an EXEC or a script reads, computes and buffers before it replies.
inline constexpr std::size_t kWorkingBytesMax = std::size_t{256} << 20;

inline bool ExceedsReplyLimit(std::string_view out) { return out.size() > kReplyBytesMax; }

// All are kTooLarge and name their limit.
Error ReplyTooLarge(Outcome outcome = Outcome::kNotApplied);
Error PipelineTooLarge(Outcome outcome = Outcome::kNotApplied);
Error WorkingSetTooLarge();

}  // namespace coterie::redis
