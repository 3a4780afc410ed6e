#pragma once

#include <memory>
#include <string>

#include "service/views/views.h"

// Turns a table's insert log (catalog/insert_log.h) on and off, follows it, and keeps it empty.

namespace coterie::sql {

inline bool IsTableOutbox(const view::Definition& definition) {
  return definition.mode() == view::Definition::OUTBOX &&
         definition.rows() == view::Definition::TABLE;
}

/// The inserts into the table of an outbox, as RowFeed::ReportInsertsOf has them. `position` and
/// errors: as node::Feeds::Open. The feed must not be used after an error. Each page must be
/// published before the next is requested, which removes its records.
Result<std::unique_ptr<node::Feed>> OpenOutboxFeed(const node::ViewHost& host,
                                                   const view::Definition& outbox,
                                                   const std::string& position);

/// Removes the marks of a dropped outbox from a database, and the records that it has not read.
/// Errors: those of a transaction.
runtime::Task<Status> StopInsertLog(node::ViewHost host, std::string database, std::string view);

/// The same for the outbox that `next` is about to replace, unless `next` takes over its log.
runtime::Task<Status> StopReplacedInsertLog(node::ViewHost host, view::Definition next);

}  // namespace coterie::sql
