#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "base/time.h"
#include "coterie/commit.pb.h"
#include "node/kind/ranges.h"

namespace coterie::door::admin {

// Transactions with participants outside of the cluster, as JSON (docs/use/transactions.md).

struct WantedTransaction {
  commit::Record record;  ///< without an id
  Duration vote_within = std::chrono::seconds(5);
};
/// {"protocol":"2pc","participants":[{"url":..,"payload":..}],"operations":[..],
/// "vote_within_ms":5000}, of which the participants alone must be there. Errors: kInvalidArgument,
/// kTooManyOperations, kEmptyKey.
Result<WantedTransaction> ParseTransaction(std::string_view body);

/// {"id":..,"protocol":..,"outcome":"committed"|"aborted"|"undecided","ended":true,..}
std::string TransactionJson(const commit::Record& record, std::string_view coordinator);

/// Does a record's operations; a condition that does not hold is kCancelled. `operations` outlives
/// the call. Errors: as RunOperations.
runtime::Task<Status> RunOperationsOf(node::RangeTransaction& transaction,
                                      const std::string& operations);

}  // namespace coterie::door::admin
