// PARTITION BY and FOR VALUES.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/catalog/index_classes.h"
#include "sql/catalog/partition_hash.h"
#include "sql/catalog/partition_map.h"
#include "sql/catalog/resolver.h"
#include "sql/define/clauses.h"
#include "sql/define/indexes/index_collations.h"
#include "sql/define/tables/table_commands.h"
#include "sql/expr/collations.h"
#include "sql/logical/expressions.h"
#include "sql/parse/columns.h"
#include "sql/parse/fields.h"
#include "sql/run/execution.h"
#include "sql/types/collation/icu.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::size_t kPartitionKeyPartsMax = 32;

using StoredBoundValues = google::protobuf::RepeatedPtrField<catalog::PartitionBound::Value>;

SqlStatus CheckKeyColumn(const Table& table, const std::string& name) {
  const int at = table.ColumnOf(name);
  if (at >= 0 && table.stored.columns(at).generated())
    return Refuse("42P17", "cannot use generated column in partition key");
  if (at >= 0) return {};
  if (!CheckColumnName(name))
    return Refuse("42P17", fmt::format("cannot use system column \"{}\" in partition key", name));
  if (name == table.name())
    return Refuse("0A000", "a whole row in a partition key is not supported");
  return Refuse("42703", fmt::format("column \"{}\" named in partition key does not exist", name));
}

SqlResult<ExprPtr> BindKeyPart(Binder& binder, const TablePtr& table,
                               const catalog::IndexPart& part) {
  if (part.column() != 0)
    return ColumnSlot(0, table->stored.columns(static_cast<int>(part.column()) - 1));
  COT_ASSIGN(ExprPtr value, binder.BindOver(table, part.expression(), 0));
  if (HasWholeRow(*value))
    return Refuse("0A000", "a whole row in a partition key is not supported");
  if (value->type == type_oid::kRecord)
    return Refuse("42P16", "a partition key expression has pseudo-type record");
  if (!IsImmutable(*value))
    return Refuse("42P17", "functions in partition key expression must be marked IMMUTABLE");
  if (ColumnsOf(*value).empty())
    return Refuse("42P17", "cannot use constant expression as partition key");
  return value;
}

SqlResult<catalog::IndexPart> ReadKeyPart(Definer& definer, const PgQuery__PartitionElem& element,
                                          const Table& table) {
  catalog::IndexPart part;
  COT_ASSIGN(const Node* const expression,
             ReadPartCollation(definer, COT_NODES(&element, collation), element.expr, &part));
  if (expression == nullptr || expression->node_case == COT_NODE(COLUMN_REF)) {
    const std::string name(
        expression == nullptr ? element.name : LastWord(COT_NODES(expression->column_ref, fields)));
    COT_TRY(CheckKeyColumn(table, name));
    part.set_column(static_cast<std::uint32_t>(table.ColumnOf(name)) + 1);
    return part;
  }
  COT_ASSIGN(*part.mutable_expression(), StoredTextOf(expression, table.stored, definer.current()));
  for (const std::string& name : ColumnsIn(part.expression())) COT_TRY(CheckKeyColumn(table, name));
  return part;
}

/// Records an operator class whose equality is not that of the part's type.
void ApplyPartitionKeyClass(Definer& definer, Nodes name, int at, catalog::PartitionKey* key) {
  if (name.empty()) return;
  const Oid method =
      StrategyOf(*key) == PartitionStrategy::kHash ? method_oid::kHash : method_oid::kBtree;
  const OperatorClass* const named =
      LookUpOperatorClass(definer.names(), method, DottedNameOf(name));
  const Oid type = named == nullptr ? 0 : KeyTypeForClass(*named, key->types(at));
  if (type == 0) return;
  key->mutable_parts(at)->set_operator_class(named->oid);
  key->mutable_parts(at)->set_key_type(type);
  key->set_types(at, type);
}

/// -1: MINVALUE; 1: MAXVALUE; 0: neither.
int InfinityOf(const Node& node) {
  if (node.node_case != COT_NODE(COLUMN_REF) || node.column_ref->n_fields != 1) return 0;
  const std::string_view word = WordOf(node.column_ref->fields[0]);
  return word == "minvalue" ? -1 : word == "maxvalue" ? 1 : 0;
}

/// Evaluates the values of a list, or of one end of a range.
Task<SqlStatus> ReadBoundValues(Definer* definer, TablePtr parent, Nodes written,
                                StoredBoundValues* out) {
  const catalog::PartitionKey& key = parent->stored.partition_key();
  const bool is_range = StrategyOf(key) == PartitionStrategy::kRange;
  SessionState& session = definer->session();
  const Row none;
  std::set<std::string> listed;
  for (const Node* node : written) {
    const int infinite = is_range ? InfinityOf(*node) : 0;
    if (!out->empty() && out->rbegin()->infinite() != 0 && out->rbegin()->infinite() != infinite) {
      co_return Refuse("42804",
                       fmt::format("every bound following {0} must also be {0}",
                                   out->rbegin()->infinite() < 0 ? "MINVALUE" : "MAXVALUE"));
    }
    const int at = is_range ? out->size() : 0;
    if (infinite != 0) {
      out->Add()->set_infinite(infinite);
      continue;
    }
    catalog::Column column;
    column.set_name("partition key");
    column.set_type(key.types(at));
    column.set_modifier(-1);
    if (const std::uint32_t number = key.parts(at).column())
      column = parent->stored.columns(static_cast<int>(number) - 1);
    COT_CO_TRY(CheckWithoutColumns(*node, "partition bound"));
    COT_CO_ASSIGN(ExprPtr value, definer->NewBinder().BindDefault(node, column));
    // An execution remembers answers by the addresses of expressions, which may be reused.
    Execution x({.world = session.database.world(), .work = definer->work(), .session = session},
                none, session.MakeContext());
    const std::vector<ExprPtr> only = {std::move(value)};
    Row values;
    COT_CO_TRY(co_await x.Compute(&only, Frame{.row = &none}, &values));
    if (is_range && values[0].is_null())
      co_return Refuse("42P17", "cannot specify NULL in range bound");
    std::string bytes;
    COT_CO_ASSIGN(const Datum held, KeyValueOf(key.parts(at), key.types(at), values[0]));
    AppendKey(KeyTypeOf(key.parts(at), key.types(at)), held, false, bytes);
    if (!is_range && !listed.insert(std::move(bytes)).second) continue;
    std::string& stored = *out->Add()->mutable_value();
    if (!values[0].is_null()) AppendValue(key.types(at), values[0], stored);
  }
  co_return SqlStatus();
}

}  // namespace

SqlResult<catalog::PartitionKey> ReadPartitionKey(Definer& definer,
                                                  const PgQuery__PartitionSpec& written,
                                                  const catalog::Relation& relation) {
  const std::string strategy = ToLower(written.strategy);
  if (strategy != "range" && strategy != "list" && strategy != "hash")
    return Refuse("22023", fmt::format("unrecognized partitioning strategy \"{}\"", strategy));
  const Nodes elements = COT_NODES(&written, part_params);
  if (elements.size() > kPartitionKeyPartsMax)
    return Refuse("54011", "cannot partition using more than 32 columns");
  if (strategy == "list" && elements.size() > 1)
    return Refuse("42P17", "cannot use \"list\" partition strategy with more than one column");
  const auto table = std::make_shared<const Table>(relation);
  catalog::PartitionKey key;
  key.set_strategy(strategy.substr(0, 1));
  std::string texts;
  for (const Node* node : elements) {
    COT_ASSIGN(*key.add_parts(), ReadKeyPart(definer, *node->partition_elem, *table));
    texts += key.parts().rbegin()->expression();
  }
  COT_ASSIGN(auto bound, definer.Record(relation, texts, [&](Binder& binder) -> SqlStatus {
    for (catalog::IndexPart& part : *key.mutable_parts()) {
      COT_ASSIGN(const ExprPtr value, BindKeyPart(binder, table, part));
      key.add_types(PlainType(value->type));
      if (part.names_collation() && !IsCollatable(value->type))
        return RefusePartCollation(definer, value->type);
      COT_TRY(CollatePart(definer, *value, strategy == "range", &part));
      if (!part.has_sort_key()) continue;
      catalog::Collator& collator = *part.mutable_sort_key();
      COT_ASSIGN(*collator.mutable_version(), CollatorVersion(collator.locale()));
    }
    return {};
  }));
  if (!texts.empty()) *key.mutable_bindings() = std::move(bound);
  for (int i = 0; i < key.types_size(); ++i) {
    const PgQuery__PartitionElem& element = *elements[static_cast<std::size_t>(i)]->partition_elem;
    const Oid type = key.types(i);
    if (key.parts(i).has_sort_key() && LastWord(COT_NODES(&element, opclass)).contains("_pattern"))
      return Refuse("0A000", "pattern operator classes are not supported with an ICU collation");
    COT_TRY(CheckOperatorClass(COT_NODES(&element, opclass), type));
    COT_TRY(definer.CheckOrdered(type));
    ApplyPartitionKeyClass(definer, COT_NODES(&element, opclass), i, &key);
    if (strategy == "hash" && !IsHashPartitionable(key.types(i))) {
      return Refuse("0A000", fmt::format("hash partitions by type {} are not supported",
                                         definer.NameOf(type)));
    }
  }
  return key;
}

bool IsInPartitionKey(const catalog::Relation& table, int column) {
  return std::ranges::any_of(table.partition_key().parts(), [&](const catalog::IndexPart& part) {
    if (part.column() != 0) return std::cmp_equal(part.column(), column + 1);
    return ColumnsIn(part.expression()).contains(table.columns(column).name());
  });
}

Task<SqlResult<catalog::PartitionBound>> ReadPartitionBound(
    Definer* definer, const PgQuery__PartitionBoundSpec* written, TablePtr parent) {
  const catalog::PartitionKey& key = parent->stored.partition_key();
  const PartitionStrategy strategy = StrategyOf(key);
  COT_CO_TRY(CheckCollatorVersions(*parent));
  catalog::PartitionBound bound;
  if (written->is_default) {
    if (strategy == PartitionStrategy::kHash)
      co_return Refuse("42P16", "a hash-partitioned table may not have a default partition");
    bound.set_is_default(true);
  } else if (key.strategy() != written->strategy) {
    co_return Refuse("42P16", fmt::format("invalid bound specification for a {} partition",
                                          strategy == PartitionStrategy::kHash   ? "hash"
                                          : strategy == PartitionStrategy::kList ? "list"
                                                                                 : "range"));
  } else if (strategy == PartitionStrategy::kHash) {
    if (written->modulus <= 0) {
      co_return Refuse("42P16",
                       "modulus for hash partition must be an integer value greater than zero");
    }
    if (written->remainder >= written->modulus)
      co_return Refuse("42P16", "remainder for hash partition must be less than modulus");
    bound.set_modulus(static_cast<std::uint32_t>(written->modulus));
    bound.set_remainder(static_cast<std::uint32_t>(written->remainder));
  } else if (strategy == PartitionStrategy::kList) {
    COT_CO_TRY(co_await ReadBoundValues(definer, parent, COT_NODES(written, listdatums),
                                        bound.mutable_values()));
  } else {
    const bool has_lower = std::cmp_equal(written->n_lowerdatums, key.parts_size());
    if (!has_lower || written->n_upperdatums != written->n_lowerdatums) {
      co_return Refuse("42P16",
                       fmt::format("{} must specify exactly one value per partitioning column",
                                   has_lower ? "TO" : "FROM"));
    }
    COT_CO_TRY(co_await ReadBoundValues(definer, parent, COT_NODES(written, lowerdatums),
                                        bound.mutable_lower()));
    COT_CO_TRY(co_await ReadBoundValues(definer, parent, COT_NODES(written, upperdatums),
                                        bound.mutable_upper()));
  }
  co_return bound;
}

SqlStatus CheckPartitionBound(const Catalog& catalog, const Table& parent,
                              const catalog::PartitionBound& bound, std::string_view name) {
  const std::shared_ptr<const PartitionMap> map = PartitionMap::Of(catalog, parent);
  if (bound.is_default()) {
    if (map->default_partition() < 0) return {};
    return Refuse("42P17",
                  fmt::format("partition \"{}\" conflicts with existing default partition \"{}\"",
                              name, map->partitions().back()->name()));
  }
  if (!bound.lower().empty() && map->EdgeOf(bound.lower()) >= map->EdgeOf(bound.upper()))
    return Refuse("42P17", fmt::format("empty range bound specified for partition \"{}\"", name));
  for (const TablePtr& other : map->partitions()) {
    const std::uint32_t modulus = other->stored.partition_bound().modulus();
    if (modulus == 0) break;
    if (modulus % bound.modulus() == 0 || bound.modulus() % modulus == 0) continue;
    return Refuse("42P17",
                  "every hash partition modulus must be a factor of the next larger modulus");
  }
  const int overlap = map->FindOverlap(bound);
  if (overlap < 0) return {};
  return Refuse("42P17", fmt::format("partition \"{}\" would overlap partition \"{}\"", name,
                                     map->partitions()[static_cast<std::size_t>(overlap)]->name()));
}

}  // namespace coterie::sql
