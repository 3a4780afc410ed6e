#pragma once

#include <map>
#include <memory>
#include <utility>

#include "sql/plan/access.h"
#include "sql/rewrite/rewriter.h"

namespace coterie::sql {

/// The scans of a statement's partitions and children, by the first column of their root's scan.
/// The join search plans a table many times, and these keep their column ids meanwhile.
using MemberScans = std::map<std::pair<ColumnId, Oid>, std::shared_ptr<const logical::Scan>>;

/// As ChooseAccess, for a scan with a TableTree.
Path TreeScanPath(const ScanRequest& request, Rewriter& rewriter, MemberScans* scans);

}  // namespace coterie::sql
