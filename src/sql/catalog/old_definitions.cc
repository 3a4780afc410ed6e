#include "sql/catalog/old_definitions.h"

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <string_view>
#include <vector>

#include "sql/catalog/building.h"
#include "sql/catalog/index_classes.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/stored_text.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/inverted/key_scheme.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

bool IsQuotedInteger(const Node& node) {
  return node.node_case == COT_NODE(A_CONST) &&
         node.a_const->val_case == PG_QUERY__A__CONST__VAL_SVAL &&
         FromText(type_oid::kInt4, -1, node.a_const->sval->sval, {}).has_value();
}

/// Releases up to format version 12 read substring(x, '2', '3') as positions, not as a pattern.
void UnquotePositions(const PgQuery__FuncCall& call, const ParsedText& parsed, std::string* text) {
  if (LastWord(COT_NODES(&call, funcname)) != "substring" || call.n_args != 3 ||
      !IsQuotedInteger(*call.args[1]) || !IsQuotedInteger(*call.args[2])) {
    return;
  }
  for (const Node* const argument : COT_NODES(&call, args).subspan(1)) {
    const std::size_t open = parsed.OffsetOf(argument->a_const->location);
    if (open >= text->size() || (*text)[open] != '\'') continue;
    const std::size_t close = text->find('\'', open + 1);
    (*text)[open] = (*text)[close] = ' ';
  }
}

void BlankCollate(const PgQuery__CollateClause& clause, const ParsedText& parsed,
                  std::string* text) {
  const std::size_t begin = parsed.OffsetOf(clause.location);
  std::size_t end = begin + std::string_view("COLLATE").size();
  for (const Node* const word : COT_NODES(&clause, collname)) {
    end = text->find_first_not_of(" \t\r\n.", end);
    if (end == std::string::npos) return;
    end += WordOf(word).size() + ((*text)[end] == '"' ? 2 : 0);
  }
  if (end <= text->size()) text->replace(begin, end - begin, end - begin, ' ');
}

bool HasWordIgnoringCase(std::string_view text, std::string_view lower) {
  const auto is_same = [](char a, char b) { return (a | 0x20) == b; };
  return !std::ranges::search(text, lower, is_same).empty();
}

template <class Definition>
void ConvertTextOf(const Definition& definition, std::string* text) {
  ConvertText(text, definition.has_bindings() && !definition.bindings().collates());
}

void ConvertRelationTexts(catalog::Relation* relation) {
  if (relation->source() != 0) {
    ConvertText(relation->mutable_query(), !relation->exact_text_rules());
  } else {
    ConvertTextOf(*relation, relation->mutable_query());
  }
  for (catalog::Column& column : *relation->mutable_columns())
    ConvertTextOf(column, column.mutable_default_text());
  for (catalog::Check& check : *relation->mutable_checks())
    ConvertTextOf(check, check.mutable_expression());
  for (catalog::Index& index : *relation->mutable_indexes()) {
    ConvertTextOf(index, index.mutable_predicate());
    for (catalog::IndexPart& part : *index.mutable_parts())
      ConvertTextOf(index, part.mutable_expression());
  }
  if (relation->has_partition_key()) {
    for (catalog::IndexPart& part : *relation->mutable_partition_key()->mutable_parts())
      ConvertTextOf(relation->partition_key(), part.mutable_expression());
  }
  for (catalog::Trigger& trigger : *relation->mutable_triggers())
    ConvertTextOf(trigger, trigger.mutable_condition());
  for (catalog::Policy& policy : *relation->mutable_policies()) {
    if (policy.has_condition())
      ConvertTextOf(policy.condition(), policy.mutable_condition()->mutable_text());
    if (policy.has_check()) ConvertTextOf(policy.check(), policy.mutable_check()->mutable_text());
  }
}

bool IsOneOfWords(std::string_view name, std::initializer_list<std::string_view> words) {
  return std::ranges::contains(words, name);
}

/// The name of a function or the sign of an operator; "": the node is neither.
std::string_view OperationOf(const ProtobufCMessage* node) {
  if (node->descriptor == &pg_query__func_call__descriptor)
    return LastWord(COT_NODES(reinterpret_cast<const PgQuery__FuncCall*>(node), funcname));
  if (node->descriptor == &pg_query__a__expr__descriptor)
    return LastWord(COT_NODES(reinterpret_cast<const PgQuery__AExpr*>(node), name));
  return "";
}

bool IsInList(const ProtobufCMessage* node) {
  return node->descriptor == &pg_query__a__expr__descriptor &&
         reinterpret_cast<const PgQuery__AExpr*>(node)->kind == PG_QUERY__A__EXPR__KIND__AEXPR_IN;
}

bool MaySplitWords(std::string_view operation) {
  return operation.contains("to_ts") || operation.starts_with("ts_") ||
         operation.contains("similarity") || IsOneOfWords(operation, {"@@", "show_trgm"});
}

/// Regular expressions, and what took the output form of a boolean or an address as its text.
bool HasNewTextRules(std::string_view operation) {
  return operation.contains("regex") ||
         IsOneOfWords(operation, {"~", "~*", "!~", "!~*", "substring", "||", "quote_literal",
                                  "quote_nullable"});
}

/// `replace` and `split_part` of citext are regular expressions that ignore case.
bool MayUseLetterCase(std::string_view operation) {
  return IsOneOfWords(operation,
                      {"lower", "upper", "initcap", "~~*", "!~~*", "replace", "split_part"});
}

/// A `name` has had the collation "C" only since version 12.
bool MayReadNameOrCitext(const ParsedText& parsed, const Table& table) {
  return std::ranges::any_of(parsed.nodes(), [&table](const ProtobufCMessage* node) {
    if (node->descriptor != &pg_query__column_ref__descriptor) return false;
    const auto* const reference = reinterpret_cast<const PgQuery__ColumnRef*>(node);
    const int column = table.ColumnOf(LastWord(COT_NODES(reference, fields)));
    const Oid type = column < 0 ? 0 : table.types[static_cast<std::size_t>(column)];
    return type == type_oid::kName || IsExtensionMember(type);
  });
}

bool CallsFunctionFrom(const catalog::Bindings* bindings, Oid first) {
  return bindings != nullptr && std::ranges::any_of(bindings->names(), [first](const auto& name) {
           return name.kind() == "f" && name.oid() >= first;
         });
}

template <class Definition>
StoredRules StoredRulesOf(const Definition& definition, const Table* table) {
  return {.unicode_case = definition.unicode_case(),
          .common_types = definition.common_types(),
          .exact_text_rules = definition.bindings().exact_text_rules(),
          .bindings = &definition.bindings(),
          .table = table};
}

template <class Parts>
bool MayPartsGiveOtherResults(const Parts& parts, const StoredRules& rules) {
  return std::ranges::any_of(parts, [&rules](const catalog::IndexPart& part) {
    return MayGiveOtherResults(part.expression(), rules);
  });
}

bool MayIndexGiveOtherResults(const catalog::Index& index, const StoredRules& rules) {
  return MayGiveOtherResults(index.predicate(), rules) ||
         MayPartsGiveOtherResults(index.parts(), rules);
}

template <class Definition>
bool HasOldBindingMarks(const Definition& definition) {
  const catalog::Bindings& bound = definition.bindings();
  return definition.has_bindings() &&
         (!bound.exact_names() || !bound.exact_text_rules() || bound.may_lack_parentheses());
}

bool HasOldCheckMarks(const catalog::Check& check) {
  return HasOldBindingMarks(check) || (check.not_valid() && check.failed_migration());
}

bool HasOldRelationMarks(const Table& table) {
  const catalog::Relation& stored = table.stored;
  const auto is_old = [](const auto& one) { return HasOldBindingMarks(one); };
  const auto is_old_index = [&](const catalog::Index& index) {
    return is_old(index) || HasOldKeys(table, index) ||
           (IsBuilding(index) && index.migration() != catalog::Index::NOT_MIGRATING);
  };
  const auto is_old_policy = [&](const catalog::Policy& policy) {
    return is_old(policy.condition()) || is_old(policy.check());
  };
  return is_old(stored) || is_old(stored.partition_key()) || HasUnboundDefinitions(stored) ||
         (table.is_inline_view() && !stored.exact_text_rules()) ||
         std::ranges::any_of(stored.columns(), is_old) ||
         std::ranges::any_of(stored.checks(), HasOldCheckMarks) ||
         std::ranges::any_of(stored.indexes(), is_old_index) ||
         std::ranges::any_of(stored.triggers(), is_old) ||
         std::ranges::any_of(stored.policies(), is_old_policy);
}

}  // namespace

void ConvertText(std::string* text, bool ignores_collate) {
  ignores_collate = ignores_collate && HasWordIgnoringCase(*text, "collate");
  if (!ignores_collate && !(text->contains('\'') && HasWordIgnoringCase(*text, "substring")))
    return;
  const ParsedText parsed(*text);
  for (const ProtobufCMessage* const node : parsed.nodes()) {
    if (node->descriptor == &pg_query__func_call__descriptor)
      UnquotePositions(*reinterpret_cast<const PgQuery__FuncCall*>(node), parsed, text);
    if (ignores_collate && node->descriptor == &pg_query__collate_clause__descriptor)
      BlankCollate(*reinterpret_cast<const PgQuery__CollateClause*>(node), parsed, text);
  }
}

void ConvertTexts(catalog::Entry* entry) {
  if (entry->has_relation()) {
    ConvertRelationTexts(entry->mutable_relation());
  } else if (entry->has_domain()) {
    catalog::Domain& domain = *entry->mutable_domain();
    ConvertTextOf(domain, domain.mutable_default_text());
    for (catalog::Check& check : *domain.mutable_checks())
      ConvertTextOf(check, check.mutable_expression());
  } else if (entry->has_function()) {
    for (catalog::Argument& input : *entry->mutable_function()->mutable_arguments())
      ConvertTextOf(input, input.mutable_default_text());
    for (auto& statement : *entry->mutable_function()->mutable_statements())
      ConvertTextOf(statement, statement.mutable_text());
  } else if (entry->object().has_publication_member()) {
    ConvertText(entry->mutable_object()->mutable_publication_member()->mutable_filter(), false);
  }
}

SqlStatus CheckNotConverted(const std::string& text) {
  std::string converted = text;
  ConvertText(&converted, /*ignores_collate=*/false);
  if (converted == text) return {};
  return std::unexpected(
      SqlError{.state = "0A000",
               .message = "a stored definition cannot call substring with two quoted numbers",
               .hint = "Remove the quotes for positions, or cast the pattern to text."});
}

bool MayGiveOtherResults(const std::string& text, const StoredRules& rules) {
  const bool is_old = !rules.exact_text_rules;
  if (text.empty() || (!is_old && rules.postgres_words)) return false;
  if (CallsFunctionFrom(rules.bindings, is_old ? 0 : kFirstUserOid)) return true;
  if (is_old && text.contains("like_regex")) return true;
  const ParsedText parsed(text);
  const bool has_old_case = !rules.unicode_case || rules.table == nullptr ||
                            text.contains("::name") || MayReadNameOrCitext(parsed, *rules.table);
  return std::ranges::any_of(parsed.nodes(), [&](const ProtobufCMessage* node) {
    const std::string_view operation = OperationOf(node);
    if (MaySplitWords(operation)) return true;
    return is_old && (HasNewTextRules(operation) || (has_old_case && MayUseLetterCase(operation)) ||
                      (!rules.common_types && IsInList(node)));
  });
}

bool IsOutdated(const Catalog& catalog, const Table& table, const catalog::Index& index) {
  StoredRules rules = StoredRulesOf(index, &table);
  rules.postgres_words = catalog.has_postgres_words();
  return IsComputedIndex(index) && MayIndexGiveOtherResults(index, rules);
}

bool IsOutdated(const Table& table, const catalog::Column& column) {
  return column.generated() && !column.dropped() &&
         MayGiveOtherResults(column.default_text(), StoredRulesOf(column, &table));
}

bool IsOutdated(const Table* table, const catalog::Check& check) {
  return MayGiveOtherResults(check.expression(), StoredRulesOf(check, table));
}

bool HasOutdatedPartitionKey(const Table& table) {
  const catalog::PartitionKey& key = table.stored.partition_key();
  return MayPartsGiveOtherResults(key.parts(),
                                  {.exact_text_rules = key.bindings().exact_text_rules(),
                                   .bindings = &key.bindings(),
                                   .table = &table});
}

bool IsOutdatedInlineView(const Catalog& catalog, const Table& view) {
  const catalog::Relation& stored = view.stored;
  return view.is_inline_view() &&
         MayGiveOtherResults(stored.query(), {.unicode_case = stored.unicode_case(),
                                              .common_types = stored.common_types(),
                                              .exact_text_rules = stored.exact_text_rules(),
                                              .postgres_words = catalog.has_postgres_words(),
                                              .table = catalog.Find(stored.source()).get()});
}

bool DependsOnWords(const catalog::Index& index) {
  return IsComputedIndex(index) &&
         MayIndexGiveOtherResults(index, {.postgres_words = false, .bindings = &index.bindings()});
}

bool HasOldKeys(const Table& table, const catalog::Index& index) {
  return std::ranges::any_of(index.parts(), [&](const catalog::IndexPart& part) {
    const OperatorClass* const named = FindOperatorClass(part.operator_class());
    if (named == nullptr || index.primary()) return false;
    if (KeySchemeOf(part) == &kTrigramKeys) return true;
    return index.unique() &&
           part.key_type() != KeyTypeForClass(*named, TypeOfIndexPart(table, part));
  });
}

bool IsBeingRebuilt(const catalog::Index& index) {
  return index.migration() == catalog::Index::REBUILDING && IsBuilding(index);
}

bool HasUnboundDefinitions(const catalog::Relation& relation) {
  const auto is_unbound_default = [](const catalog::Column& column) {
    // A cast or a call is the only way in which a default names something.
    const std::string& text = column.default_text();
    const bool has_names = column.generated() || text.contains('(') || text.contains("::");
    return has_names && !column.has_bindings() && !column.dropped() && column.sequence() == 0;
  };
  const auto is_unbound_index = [](const catalog::Index& index) {
    return !index.has_bindings() && IsComputedIndex(index);
  };
  return (!relation.query().empty() && relation.source() == 0 && !relation.has_bindings()) ||
         std::ranges::any_of(relation.columns(), is_unbound_default) ||
         !std::ranges::all_of(relation.checks(), &catalog::Check::has_bindings) ||
         std::ranges::any_of(relation.indexes(), is_unbound_index);
}

bool HasOldMarks(const Catalog& catalog, Oid entry) {
  if (const TablePtr table = catalog.Find(entry)) return HasOldRelationMarks(*table);
  if (const DomainPtr domain = catalog.FindDomain(entry))
    return HasOldBindingMarks(*domain) || std::ranges::any_of(domain->checks(), HasOldCheckMarks);
  const FunctionPtr function = catalog.FindFunction(entry);
  const auto is_old = [](const auto& one) { return HasOldBindingMarks(one); };
  return function != nullptr && (std::ranges::any_of(function->arguments(), is_old) ||
                                 std::ranges::any_of(function->statements(), is_old));
}

}  // namespace coterie::sql
