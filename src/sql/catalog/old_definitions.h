#pragma once

#include <string>

#include "sql/catalog/catalog.h"

// The binder knows only today's rules. These functions make the definitions of earlier releases fit
// them, and tell which ones the migration (sql/upgrade/README.md) still has to convert.

namespace coterie::sql {

/// Rewrites the texts of a decoded entry so that they keep their meaning. Byte offsets stay valid,
/// and the previous release reads the result in the same way.
void ConvertTexts(catalog::Entry* entry);
/// The same for one query or expression. `ignores_collate`: its COLLATE clauses had no effect.
void ConvertText(std::string* text, bool ignores_collate);
/// For a new definition. Error: 0A000, ConvertText would take it for an old one and change it.
SqlStatus CheckNotConverted(const std::string& text);

/// What the marks of a definition say about the rules that its rows were computed with.
struct StoredRules {
  bool unicode_case = true;
  bool common_types = true;
  bool exact_text_rules = true;
  bool postgres_words = true;
  const catalog::Bindings* bindings = nullptr;  ///< null: it calls no function of the catalog
  const Table* table = nullptr;                 ///< null: its columns may have any type
};
/// False only if the text surely gives the same results by today's rules.
bool MayGiveOtherResults(const std::string& text, const StoredRules& rules);

// Whether today's rules may not fit the rows that were stored by the definition.

/// An index is also outdated if it lacks value records, which only binding tells (EntryOf).
bool IsOutdated(const Catalog& catalog, const Table& table, const catalog::Index& index);
bool IsOutdated(const Table& table, const catalog::Column& column);
/// `table` null: it is a domain's.
bool IsOutdated(const Table* table, const catalog::Check& check);
bool HasOutdatedPartitionKey(const Table& table);
bool IsOutdatedInlineView(const Catalog& catalog, const Table& view);

/// Whether its entries may depend on where text search ends a word.
bool DependsOnWords(const catalog::Index& index);
/// Whether its keys have a layout that no new index gets. It still gives right results.
bool HasOldKeys(const Table& table, const catalog::Index& index);
/// Whether the migration is filling it.
bool IsBeingRebuilt(const catalog::Index& index);

/// Whether a definition has no bindings although it may name something, as in format version 9.
bool HasUnboundDefinitions(const catalog::Relation& relation);
/// False only if neither the migration nor coterie_outdated_objects has to look at the entry. It
/// parses no text.
bool HasOldMarks(const Catalog& catalog, Oid entry);

}  // namespace coterie::sql
