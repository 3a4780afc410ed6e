#pragma once

#include <span>

#include "service/views/views.h"
#include "sql/views/query.h"
#include "sql/views/source.h"

namespace coterie::sql {

/// Whether the SELECT gives rows as Debezium's outbox table has them: id, aggregatetype,
/// aggregateid, payload. Error kInvalidArgument.
Status CheckOutbox(const ViewSelect& select);

/// Appends each row that came to the stream outbox.event.<aggregatetype>, which is made if it is
/// not there: under the key aggregateid, with the payload as its value, and other columns as
/// headers. In their order; some may be there after an error. Rows that no stream would ever take
/// are counted in `*progress`. Requires: CheckOutbox. Errors: those of node::Streams;
/// ErrorCode::kBadBatch also for a record that is larger than its stream allows.
runtime::Task<Status> Publish(node::ViewHost host, ViewQuery* query,
                              std::span<const RowChange> changes, view::Progress* progress);

}  // namespace coterie::sql
