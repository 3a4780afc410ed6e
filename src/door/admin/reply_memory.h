#pragma once

#include <cstddef>

#include "base/status.h"
#include "net/http.h"
#include "net/request_memory.h"

namespace coterie::door::admin {

/// For a request that has changed nothing, once its reply is built and before it suspends again.
/// The server counts a reply whether or not it fits, for as long as its client does not read, so a
/// large one must be dropped here. Error kOverloaded (not applied).
inline Status CheckReplyFits(const net::HttpRequest& request, std::size_t bytes) {
  runtime::Reservation reply = net::ReserveIn(request.memory);
  if (bytes <= runtime::kSmallAccountBytes || reply.TryGrow(bytes)) return Ok();
  return reply.Refuse();
}

}  // namespace coterie::door::admin
