#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <string_view>

#include "sql/catalog/layout.h"
#include "sql/state/work.h"
#include "sql/testing/bed.h"

namespace coterie::sql::testing {

/// Changes a stored relation behind the nodes' backs, as another release would have written it.
inline void RewriteRelation(Bed& db, std::string_view name,
                            const std::function<void(catalog::Relation&)>& change) {
  Catalog catalog = *db.database().catalog();
  catalog::Relation relation = catalog.Find(kPublic, name)->stored;
  change(relation);
  catalog.NextVersion();
  Work work(db.database());
  ASSERT_TRUE(work.Put(EntryKey(relation.oid()), catalog.Put(relation)));
  ASSERT_TRUE(work.Put(VersionKey(), catalog.VersionRecord()));
  ASSERT_TRUE(db.sim().BlockOn(work.Commit()));
  db.Ask("SELECT 1");
}

}  // namespace coterie::sql::testing
