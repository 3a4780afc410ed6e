#pragma once

#include <functional>
#include <string_view>

#include "access/grant.h"
#include "door/common/record_json.h"
#include "net/http.h"
#include "node/control/control.h"
#include "node/kind/queues.h"
#include "node/kind/streams.h"

namespace coterie::door::admin {

/// Who is asked about streams, and until when.
struct StreamsHost {
  node::Streams* streams;  ///< null: this node serves none
  node::Queues* queues;    ///< null with `streams`
  node::Control* control;
  Instant now;
  std::int64_t now_ms;  ///< the date
  Instant deadline;
  /// Whether the client has that permission on a stream, consumer group or queue, by the rules of
  /// the Kafka and queue protocols. Error: kPermissionDenied.
  std::function<Status(access::Access, std::string_view type, std::string_view name)> permit;
};
/// "/streams..." and "/groups...".
runtime::Task<net::HttpResponse> ServeStreams(StreamsHost host, net::HttpRequest request);
/// "/queues/STREAM..." (queues.cc)
runtime::Task<net::HttpResponse> ServeQueues(StreamsHost host, net::HttpRequest request);

}  // namespace coterie::door::admin
