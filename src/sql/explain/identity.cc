#include "sql/explain/identity.h"

#include <algorithm>
#include <string>

#include "sql/plan/step_text.h"
#include "sql/plan/table_scan.h"
#include "sql/plan/write.h"

namespace coterie::sql {
namespace {

using StepIdentity = std::vector<ExplainProperty>;

ExplainProperty IdentityText(std::string_view name, std::string_view value) {
  return {.name = std::string(name), .values = {std::string(value)}};
}

StepIdentity NodeOfType(std::string_view type, std::string_view name, std::string_view value) {
  return {IdentityText("Node Type", type), IdentityText(name, value)};
}

void AddRelationIdentity(const Table& table, std::string_view alias, StepIdentity* out) {
  out->push_back(IdentityText("Relation Name", table.name()));
  out->push_back(IdentityText("Alias", alias.empty() ? std::string_view(table.name()) : alias));
}

StepIdentity WriteIdentity(std::string_view operation, const TableRules& rules) {
  StepIdentity out = NodeOfType("ModifyTable", "Operation", operation);
  AddRelationIdentity(*rules.table, "", &out);
  return out;
}

/// The words of a title before those that say what it reads, and how.
std::string_view TypeInTitle(std::string_view title) {
  return title.substr(
      0, std::min({title.find(" Backward"), title.find(" using "), title.find(" on ")}));
}

}  // namespace

std::vector<ExplainProperty> IdentityOf(const Plan& plan, std::string_view title) {
  if (const auto* const join = dynamic_cast<const LoopJoin*>(&plan))
    return NodeOfType("Nested Loop", "Join Type", JoinTypeOf(join->kind));
  if (const auto* const join = dynamic_cast<const HashJoin*>(&plan)) {
    return NodeOfType(join->left_keys.empty() ? "Nested Loop" : "Hash Join", "Join Type",
                      JoinTypeOf(join->kind));
  }
  if (const auto* const insert = dynamic_cast<const Insert*>(&plan))
    return WriteIdentity("Insert", *insert->rules);
  if (const auto* const modify = dynamic_cast<const Modify*>(&plan))
    return WriteIdentity(ModifyVerb(*modify), *modify->rules);
  if (title == "Aggregate") return NodeOfType("Aggregate", "Strategy", "Plain");
  if (title == "HashAggregate") return NodeOfType("Aggregate", "Strategy", "Hashed");
  if (title == "GroupAggregate") return NodeOfType("Aggregate", "Strategy", "Sorted");
  if (constexpr std::string_view kSetOp = "HashSetOp "; title.starts_with(kSetOp))
    return NodeOfType("SetOp", "Command", title.substr(kSetOp.size()));

  StepIdentity out = {IdentityText("Node Type", TypeInTitle(title))};
  if (const auto* const scan = dynamic_cast<const TableScan*>(&plan)) {
    if (scan->index != nullptr) {
      out.push_back(IdentityText("Scan Direction", scan->reverse ? "Backward" : "Forward"));
      out.push_back(IdentityText("Index Name", scan->index->name()));
    }
    AddRelationIdentity(*scan->table, scan->alias, &out);
  } else if (const auto* const system = dynamic_cast<const SystemScan*>(&plan)) {
    AddRelationIdentity(*system->table, "", &out);
  } else if (const auto* const shared = dynamic_cast<const SharedScan*>(&plan)) {
    out.push_back(IdentityText("CTE Name", shared->query->name));
  } else if (const auto* const query = dynamic_cast<const QueryScan*>(&plan)) {
    out.push_back(IdentityText("Alias", query->alias));
  } else if (const auto* const function = dynamic_cast<const FunctionScan*>(&plan);
             function != nullptr && function->calls.size() == 1) {
    out.push_back(IdentityText("Function Name", FunctionNameOf(*function->calls[0])));
  }
  return out;
}

}  // namespace coterie::sql
