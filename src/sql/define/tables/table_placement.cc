#include "sql/define/tables/table_placement.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "keyspace/placement_rules.h"
#include "placement/confinement.h"
#include "sql/catalog/tablespaces.h"
#include "sql/guard.h"

namespace coterie::sql {
namespace {

/// Of a stored option, which is "name=value".
std::string_view NameOfStoredOption(std::string_view option) {
  return option.substr(0, option.find('='));
}

bool IsStoredPlacementOption(const std::string& option) {
  return IsPlacementOption(NameOfStoredOption(option));
}

/// Gives the partitions of `parent` the placement that follows from its new one.
SqlStatus PassOnPlacement(TableDrafts& drafts, Oid parent, const keyspace::Placement& before,
                          bool recurses) {
  COT_TRY(CheckStack());
  if (!drafts.Peek(parent).has_partition_key()) return {};
  for (const Oid child : drafts.ChildrenOf(parent)) {
    catalog::Relation partition = drafts.Peek(child);
    COT_ASSIGN(const keyspace::Placement old, PlacementOfOptions(partition));
    if (!recurses) {
      COT_TRY(CheckPartitionPlacement(drafts.Peek(parent), partition));
      continue;
    }
    if (old == before) EraseFrom(partition.mutable_options(), IsStoredPlacementOption);
    COT_TRY(InheritPlacement(drafts.Peek(parent), &partition));
    COT_ASSIGN(const keyspace::Placement now, PlacementOfOptions(partition));
    if (now == old) continue;
    TableDraft& draft = drafts.Open(child);
    *draft.table.mutable_options() = partition.options();
    draft.todo.rebuild = true;
    COT_TRY(PassOnPlacement(drafts, child, old, recurses));
  }
  return {};
}

}  // namespace

SqlResult<keyspace::Placement> PlacementOfRelation(const Catalog& catalog,
                                                   const catalog::Relation& relation) {
  const Oid followed =
      relation.source() != 0 ? relation.source() : relation.sequence().owner_table();
  const TablePtr table = followed == 0 ? nullptr : catalog.Find(followed);
  return PlacementOfOptions(table != nullptr ? table->stored : relation);
}

void SetViewPlacement(Nodes options, catalog::Relation* view) {
  SetStoredOptions(options, view->mutable_options());
  EraseFrom(view->mutable_options(),
            [](const std::string& option) { return !IsStoredPlacementOption(option); });
}

SqlStatus InheritPlacement(const catalog::Relation& parent, catalog::Relation* partition) {
  const auto is_confinement = [](const std::string& option) {
    return NameOfStoredOption(option) == kConfineToOption;
  };
  const bool has_placement = std::ranges::any_of(partition->options(), IsStoredPlacementOption);
  const bool has_confinement = std::ranges::any_of(partition->options(), is_confinement);
  for (const std::string& option : parent.options()) {
    if (is_confinement(option) ? !has_confinement
                               : IsStoredPlacementOption(option) && !has_placement) {
      partition->add_options(option);
    }
  }
  return CheckPartitionPlacement(parent, *partition);
}

SqlStatus CheckPartitionPlacement(const catalog::Relation& parent,
                                  const catalog::Relation& partition) {
  COT_ASSIGN(const keyspace::Placement outer, PlacementOfOptions(parent));
  COT_ASSIGN(const keyspace::Placement inner, PlacementOfOptions(partition));
  if (placement::IsAtLeastAsConfined(inner, outer)) return {};
  SqlError error{.state = "42P17"};
  error.message = fmt::format(R"(partition "{}" must be confined to data centers of table "{}")",
                              partition.name(), parent.name());
  error.detail = fmt::format("The table is confined to {}.", keyspace::ConfinedToText(outer));
  error.hint = "Set confine_to of the partition to some or all of those.";
  return std::unexpected(std::move(error));
}

SqlStatus ApplyNewPlacement(const AlterCommand& command, const keyspace::Placement& before) {
  TableDraft& draft = command.draft();
  COT_ASSIGN(keyspace::Placement now, PlacementOfOptions(draft.table));
  if (now == before) return {};
  if (draft.table.source() != 0)
    return Refuse("0A000", "an inline view has the placement of the table that it reads");
  if (draft.table.has_partition_bound()) {
    COT_TRY(InheritPlacement(command.drafts.Peek(draft.table.parents(0)), &draft.table));
    COT_ASSIGN(now, PlacementOfOptions(draft.table));
    if (now == before) return {};
  }
  draft.todo.rebuild = true;
  return PassOnPlacement(command.drafts, command.table, before, command.recurses);
}

}  // namespace coterie::sql
