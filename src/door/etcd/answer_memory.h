#pragma once

// Reserves the memory of responses whose size the stored data decides.

#include <cstddef>
#include <optional>

#include "door/etcd/service.h"

namespace coterie::door::etcd {

/// A response of this size is counted only once the connection has it.
inline constexpr std::size_t kSmallAnswerBytes = std::size_t{16} << 10;
/// As messages, serialized, and as JSON or in the connection's buffer.
inline constexpr std::size_t kAnswerCopies = 3;

/// Whether the response can have more than a few keys with their values.
bool MayReturnMuch(const etcdserverpb::TxnRequest& request);

/// Measures the response in the current state, and reserves its copies. A write does this before
/// it is proposed, since it can be refused only until then. Returns the refusal, if any.
runtime::Task<std::optional<net::GrpcStatus>> ReserveAnswer(Shared* shared,
                                                            const etcdserverpb::TxnRequest* request,
                                                            runtime::Reservation* memory,
                                                            Instant deadline);

/// Whether `memory` covers a response of `bytes` that has just been read. If not, drop it, await
/// AwaitAnswerMemory and read again.
inline bool CoverAnswer(runtime::Reservation& memory, std::size_t bytes) {
  return bytes <= kSmallAnswerBytes || bytes <= memory.bytes() ||
         memory.TryAdmit(bytes - memory.bytes());
}
runtime::Task<Status> AwaitAnswerMemory(runtime::Reservation* memory, std::size_t bytes,
                                        Instant deadline);

}  // namespace coterie::door::etcd
