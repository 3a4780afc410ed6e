#pragma once

#include <span>
#include <string>
#include <vector>

#include "service/relay/effect_buffer.h"
#include "service/views/views.h"
#include "sql/views/query.h"
#include "sql/views/source.h"

namespace coterie::sql {

/// Whether the SELECT gives rows as Debezium's outbox table has them: id, aggregatetype,
/// aggregateid, payload. Error kInvalidArgument.
Status CheckOutbox(const ViewSelect& select);

/// The rows that the view's step must write, so that the relay of `keyspace` publishes each
/// inserted row once. It goes to the topic outbox.event.<aggregatetype>, which is created if need
/// be: with the key aggregateid, the payload as its value, and the other columns as headers. Rows
/// that no topic would ever accept are counted in `*progress`.
///
/// If a record exceeds the relay's limit, it appends the records itself, and some may be there
/// after an error. Requires: CheckOutbox. Errors: those of node::Streams; kBadBatch also for a
/// record that is larger than its topic allows.
runtime::Task<Result<std::vector<relay::EffectBuffer::Row>>> Publish(
    node::ViewHost host, std::string keyspace, ViewQuery* query, std::span<const RowChange> changes,
    view::Progress* progress);

}  // namespace coterie::sql
