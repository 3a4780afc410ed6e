#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/state/work.h"
#include "sql/testing/bed.h"
#include "sql/upgrade/definitions.h"

namespace coterie::sql::testing {

template <class Definition>
void AgeBindings(Definition* definition, std::uint32_t version) {
  if (version == 9) definition->clear_bindings();
  if (!definition->has_bindings()) return;
  definition->mutable_bindings()->clear_exact_names();
  definition->mutable_bindings()->clear_exact_text_rules();
  if (version == 10) definition->mutable_bindings()->clear_collates();
}

template <class Definition>
void AgeRules(Definition* definition, std::uint32_t version) {
  AgeBindings(definition, version);
  if (version < 11) definition->clear_common_types();
  if (version < 10) definition->clear_unicode_case();
}

inline void AgeRelation(catalog::Relation* relation, std::uint32_t version) {
  AgeRules(relation, version);
  relation->clear_exact_text_rules();
  relation->mutable_security()->clear_follows_path();
  if (relation->has_partition_key()) AgeBindings(relation->mutable_partition_key(), version);
  for (catalog::Column& column : *relation->mutable_columns()) AgeRules(&column, version);
  for (catalog::Check& check : *relation->mutable_checks()) AgeRules(&check, version);
  for (catalog::Policy& policy : *relation->mutable_policies())
    AgeBindings(policy.mutable_condition(), version);
  for (catalog::Index& index : *relation->mutable_indexes()) {
    AgeRules(&index, version);
    index.clear_records_values();
    for (catalog::IndexPart& part : *index.mutable_parts()) part.clear_both_word_rules();
  }
}

/// Gives all definitions the marks that format version 9, 10 or 11 wrote. Rows and entries stay.
inline void AgeCatalog(Bed& db, std::uint32_t version) {
  const CatalogPtr before = db.database().catalog();
  Catalog catalog = *before;
  catalog.NextVersion();
  catalog.SetPostgresWords(false);
  Work work(db.database());
  for (const auto& [oid, table] : before->tables()) {
    catalog::Relation relation = table->stored;
    AgeRelation(&relation, version);
    ASSERT_TRUE(work.Put(EntryKey(oid), catalog.Put(std::move(relation))));
  }
  for (const auto& [oid, stored] : before->domains()) {
    catalog::Domain domain = *stored;
    for (catalog::Check& check : *domain.mutable_checks()) AgeRules(&check, version);
    ASSERT_TRUE(work.Put(EntryKey(oid), catalog.Put(std::move(domain))));
  }
  for (const auto& [oid, stored] : before->functions()) {
    if (stored->extension() != 0) continue;
    catalog::Function function = *stored;
    function.mutable_security()->clear_follows_path();
    ASSERT_TRUE(work.Put(EntryKey(oid), catalog.Put(std::move(function))));
  }
  ASSERT_TRUE(work.Put(VersionKey(), catalog.VersionRecord()));
  ASSERT_TRUE(db.sim().BlockOn(work.Commit()));
  db.Ask("SELECT 1");
}

/// One pass of the migration of definitions. The result has the sums of its steps.
inline runtime::Task<SqlResult<node::MigrationStep>> RunDefinitionsPass(Database* database) {
  const std::shared_ptr<Database> unowned(std::shared_ptr<Database>(), database);
  node::MigrationStep all;
  for (bool is_first = true; is_first || !all.next.empty(); is_first = false) {
    COT_CO_ASSIGN(const CatalogPtr catalog, co_await database->LatestCatalog());
    MigratedDatabase migrated(unowned, database->keyspace(), catalog, /*process=*/9999);
    COT_CO_ASSIGN(const node::MigrationStep step, co_await MigrateDefinitions(&migrated, all.next));
    all = {.converted = all.converted + step.converted,
           .next = step.next,
           .unconverted = step.unconverted};
  }
  co_return all;
}

inline node::MigrationStep Migrate(Bed& db) {
  const SqlResult<node::MigrationStep> done = db.sim().BlockOn(RunDefinitionsPass(&db.database()));
  EXPECT_TRUE(done) << done.error().state << " " << done.error().message;
  return done.value_or(node::MigrationStep());
}

}  // namespace coterie::sql::testing
