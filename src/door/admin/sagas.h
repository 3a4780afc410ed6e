#pragma once

#include <string>

#include "net/http.h"
#include "net/outgoing.h"
#include "node/saga/sagas.h"

namespace coterie::door::admin {

/// Who is asked about sagas, and until when.
struct SagasHost {
  node::Sagas* sagas;  ///< null: this node serves none
  Instant now;
  Duration patience;  ///< of one request, beside what it waits for by its own wish
};
/// "/keyspaces/KEYSPACE/" and then `what`: "sagas...", "saga-definitions", "saga-tasks..."
/// (docs/use/sagas.md).
runtime::Task<net::HttpResponse> ServeSagas(SagasHost host, std::string keyspace, std::string what,
                                            net::HttpRequest request);

/// {"breakers":[{"service":"127.0.0.1:8001","state":"open",..}]}
std::string BreakersJson(const net::Outgoing& outgoing);

/// Does a list of operations on keys; answers their results, a list. Errors: as RunOperations.
runtime::Task<Result<std::string>> OperateForSaga(node::RangeTransaction& transaction,
                                                  const std::string& operations);

}  // namespace coterie::door::admin
