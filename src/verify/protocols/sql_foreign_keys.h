#pragma once

#include "verify/run/target.h"

namespace coterie::verify {

/// The sets of check/sets.h in SQL. An element is a parent row with the child rows that reference
/// it. Updates change the primary key of the parent or of its first child, or add a child. A
/// removal deletes the parent, which cascades or is restricted. A read that shows an orphan, or a
/// parent without its first child, is a wrong reply.
Workload SqlForeignKeyWorkload(const Target& target);

}  // namespace coterie::verify
