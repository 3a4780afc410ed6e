#include "cql/where.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/contains.h"
#include "cql/types/key.h"

namespace coterie::cql {
namespace {

using ast::Operator;
using ast::Relation;
using tables::Slice;

constexpr std::size_t kCombinationsMax = 65536;
constexpr std::size_t kCombinedBytesMax = 16u << 20;
constexpr std::size_t kClusteringBytesMax = 65535;

bool IsLowerBound(Operator op) {
  return op == Operator::kGreater || op == Operator::kGreaterOrEqual;
}
bool IsUpperBound(Operator op) { return op == Operator::kLess || op == Operator::kLessOrEqual; }
bool IsBound(Operator op) { return IsLowerBound(op) || IsUpperBound(op); }
bool IsInclusive(Operator op) {
  return op == Operator::kGreaterOrEqual || op == Operator::kLessOrEqual;
}

/// Fills in the columns and the type, and returns the name for markers.
CqlResult<std::string> BindSubject(Binder& binder, const Relation& relation, Restriction& bound) {
  const Table& table = binder.table();
  std::string name;
  for (const std::string& column_name : relation.columns) {
    COT_ASSIGN(const Column* const column, table.GetColumn(column_name));
    const bool of_token = relation.kind == Relation::Kind::kToken;
    const bool follows = bound.columns.empty() ? !of_token || column->position == 0
                                               : column == bound.columns.back() + 1;
    if (!follows ||
        column->kind != (of_token ? Column::Kind::kPartitionKey : Column::Kind::kClustering)) {
      return Invalid(
          "token() takes the partition key, and a tuple takes consecutive clustering columns, in "
          "their order");
    }
    bound.columns.push_back(column);
    bound.type.parts.push_back(column->type);
    name += (name.empty() ? "(" : ",") + column->name;
  }
  if (relation.kind == Relation::Kind::kToken) {
    if (bound.columns.size() != table.partition_columns) {
      return Invalid(
          "The token() function must be applied to all partition key components or none of them");
    }
    bound.type = {TypeId::kBigint};
    return "partition key token";
  }
  bound.is_tuple = relation.kind == Relation::Kind::kTuple;
  bound.type.id = TypeId::kTuple;
  if (bound.is_tuple) return name + ")";
  const ast::Target& target = relation.target;
  COT_ASSIGN(const Column* const column, table.GetColumn(target.column));
  const Type& type = column->type;
  bound.columns = {column};
  bound.type = type;
  if (target.field) {
    bound.field = type.FindField(*target.field);
    if (!bound.field) return Unknown("Unknown field {} for column {}", *target.field, column->name);
    bound.type = type.parts[*bound.field];
    return column->name + "." + *target.field;
  }
  if (!target.key) return column->name;
  if (type.id != TypeId::kMap && type.id != TypeId::kList) {
    return Invalid("Invalid element access syntax for column {}", column->name);
  }
  const bool is_map = type.id == TypeId::kMap;
  COT_ASSIGN(bound.key, binder.Bind(*target.key, is_map ? type.parts.front() : Type{TypeId::kInt},
                                    fmt::format("{}({})", is_map ? "key" : "idx", column->name)));
  bound.type = type.parts.back();
  return fmt::format("value({})", column->name);
}

CqlStatus CheckInWhere(const Restriction& restriction) {
  const Column& column = restriction.column();
  const bool contains = restriction.op >= Operator::kContains;
  if (restriction.field) return Refuse(Code::kSyntax, "A field cannot be restricted in WHERE");
  if (restriction.op == Operator::kNotEqual)
    return Invalid("Unsupported \"!=\" relation on {}", column.name);
  if (restriction.key && (column.type.id != TypeId::kMap || column.type.frozen ||
                          restriction.op != Operator::kEqual)) {
    return Invalid("Only the entries of a non-frozen map can be restricted, with =");
  }
  if (column.type.is_multi_cell() && !contains && !restriction.key) {
    return Invalid("Non-frozen column '{}' ({}) cannot be restricted as a whole", column.name,
                   ToText(column.type));
  }
  return {};
}

CqlStatus FindTextIndex(const Table& table, Restriction& restriction) {
  const bool like = restriction.op == Operator::kLike;
  for (const Index& index : table.indexes) {
    if (index.column != restriction.column().id || !restriction.type.is_text()) continue;
    const bool analyzes =
        restriction.op == Operator::kEqual && !index.scans && !Analyzer(index).is_identity();
    if (like ? IsSasi(index) : analyzes) restriction.text_index = &index;
  }
  if (!like || restriction.text_index != nullptr) return {};
  return Unknown("LIKE needs a text column with a SASI index, which {} is not",
                 restriction.column().name);
}

/// Cassandra allows a second restriction of a column only as the other bound, or as a second test
/// of a collection's contents.
bool Conflict(const Restriction& a, const Restriction& b) {
  const bool overlap =
      a.columns.front() <= b.columns.back() && b.columns.front() <= a.columns.back();
  const auto tests_contents = [](const Restriction& r) {
    return r.key || r.op >= Operator::kContains;
  };
  if (!overlap || (tests_contents(a) && tests_contents(b))) return false;
  return !IsBound(a.op) || !IsBound(b.op) || IsLowerBound(a.op) == IsLowerBound(b.op) ||
         a.columns.front() != b.columns.front();
}

/// The values of each alternative of a restriction of key columns.
CqlResult<std::vector<std::vector<std::string>>> Alternatives(const Restriction& restriction,
                                                              const Context& context) {
  COT_ASSIGN(Values values, restriction.Evaluate(context));
  std::vector<std::vector<std::string>> alternatives;
  for (Value& value : values) {
    Values parts = value && restriction.is_tuple
                       ? Split(restriction.type, *value).value_or(Values(1))
                       : Values();
    if (parts.empty()) parts.push_back(std::move(value));
    std::vector<std::string>& alternative = alternatives.emplace_back();
    for (Value& part : parts) {
      if (!part)
        return Invalid("Invalid null value in condition for column {}", restriction.column().name);
      if (part->size() > kClusteringBytesMax) {
        return Invalid("Key length of {} is longer than maximum of {}", part->size(),
                       kClusteringBytesMax);
      }
      alternative.push_back(std::move(*part));
    }
  }
  return alternatives;
}

CqlStatus CheckCombinations(std::size_t count, std::size_t bytes) {
  if (count <= kCombinationsMax && bytes <= kCombinedBytesMax) return {};
  return Invalid("The IN restrictions of a key may name at most {} combinations, of 16 MiB in all",
                 kCombinationsMax);
}

/// The rows with `prefix` that satisfy one bound. Columns may differ in their order, so a bound on
/// several of them is one slice for each.
std::vector<Slice> SlicesOf(std::string prefix, const Restriction& bound,
                            const std::vector<std::string>& values) {
  std::vector<Slice> slices;
  for (std::size_t i = 0; i < values.size(); ++i) {
    const Column& column = *bound.columns[i];
    const Slice outer = tables::PrefixSlice(prefix);
    AppendKey(prefix, column.type, values[i], column.descending);
    const Slice equal = tables::PrefixSlice(prefix);
    slices.push_back(IsLowerBound(bound.op) != column.descending ? Slice{equal.end, outer.end}
                                                                 : Slice{outer.begin, equal.begin});
  }
  if (IsInclusive(bound.op)) slices.push_back(tables::PrefixSlice(prefix));
  return slices;
}

}  // namespace

CqlResult<Restriction> BindRelation(Binder& binder, const Relation& relation) {
  Restriction bound{.op = relation.op};
  COT_ASSIGN(std::string name, BindSubject(binder, relation, bound));
  Type type = bound.type;
  if (relation.op >= Operator::kContains) {
    const bool by_key = relation.op == Operator::kContainsKey;
    if (by_key ? type.id != TypeId::kMap : !type.is_collection()) {
      return Invalid("Cannot use CONTAINS{} on column {} of type {}", by_key ? " KEY" : "", name,
                     ToText(type));
    }
    type = by_key ? bound.type.parts.front() : bound.type.parts.back();
    name = fmt::format("{}({})", by_key ? "key" : "value", name);
  } else if (IsBound(relation.op) && type.Contains(TypeId::kDuration)) {
    return Invalid("Slice restrictions are not supported on durations");
  }
  const bool is_in = relation.op == Operator::kIn;
  bound.is_list_marker = is_in && relation.value.kind == ast::Term::Kind::kMarker;
  if (bound.is_list_marker) {
    type = ListOf(std::move(type));
    name = fmt::format("in({})", name);
  }
  for (const ast::Term& term : is_in && !bound.is_list_marker ? std::span(relation.value.terms)
                                                              : std::span(&relation.value, 1)) {
    if (bound.is_tuple && term.kind == ast::Term::Kind::kTuple &&
        term.terms.size() != type.parts.size()) {
      return Invalid("Expected {} elements in value tuple, but got {}", type.parts.size(),
                     term.terms.size());
    }
    COT_ASSIGN(Expression value, binder.Bind(term, type, name));
    bound.values.push_back(std::move(value));
  }
  return bound;
}

bool Restriction::is_bound() const { return IsBound(op); }

CqlResult<Values> Restriction::Evaluate(const Context& context) const {
  Values evaluated;
  for (const Expression& expression : values) {
    COT_ASSIGN(Value value, expression.Evaluate(context));
    COT_TRY(context.Reserve(MemoryOf(value)));
    evaluated.push_back(std::move(value));
  }
  if (!is_list_marker) return evaluated;
  if (!evaluated.front())
    return Invalid("Invalid null value for the IN list of column {}", column().name);
  Values listed = Split(values.front().type, *evaluated.front()).value_or(Values());
  COT_TRY(context.Reserve(listed.size() * sizeof(Value)));
  return listed;
}

CqlResult<Filter> MakeFilter(const Restriction& restriction, const Context& context,
                             bool is_condition) {
  Filter filter{.restriction = &restriction};
  const Column& column = restriction.column();
  if (restriction.key) {
    COT_ASSIGN(filter.key, restriction.key->Evaluate(context));
    if (!filter.key || (column.type.id == TypeId::kList && DecodeInteger(*filter.key) < 0)) {
      return Invalid("Invalid null or negative value for an element of {}", column.name);
    }
  }
  COT_ASSIGN(filter.values, restriction.Evaluate(context));
  const bool takes_null =
      is_condition && (restriction.op <= Operator::kNotEqual || restriction.op == Operator::kIn);
  for (Value& value : filter.values) {
    if (!value && !takes_null) return Invalid("Unsupported null value for column {}", column.name);
    // A collection without elements is stored as null.
    const bool whole =
        !restriction.key && !restriction.field && restriction.op < Operator::kContains;
    if (value && is_condition && whole && column.type.is_multi_cell() &&
        column.type.is_collection() && value->size() == 4) {
      if (!takes_null)
        return Invalid("Invalid comparison with an empty collection for column {}", column.name);
      value.reset();
    }
  }
  if (restriction.text_index != nullptr) {
    COT_ASSIGN(filter.text,
               TextMatch::Create(*restriction.text_index, restriction.op, *filter.values.front()));
  }
  return filter;
}

CqlResult<std::vector<Filter>> MakeFilters(const std::vector<Restriction>& restrictions,
                                           const Context& context) {
  std::vector<Filter> filters;
  for (const Restriction& restriction : restrictions) {
    COT_ASSIGN(filters.emplace_back(), MakeFilter(restriction, context, false));
  }
  return filters;
}

bool Filter::Matches(const RowView* row) const {
  const Column& column = restriction->column();
  Value actual = row == nullptr ? std::nullopt : row->Get(column);
  if (text) return actual && text->Matches(*actual);
  if (restriction->is_tuple && actual) {
    Values parts;
    for (const Column* const part : restriction->columns) parts.push_back(row->Get(*part));
    actual = Join(restriction->type, parts);
  } else if (key) {
    actual = ElementAt(column.type, actual, *key);
  } else if (restriction->field && actual) {
    actual =
        Split(column.type, *actual).value_or(Values(column.type.parts.size()))[*restriction->field];
  }
  const Operator op = restriction->op == Operator::kIn ? Operator::kEqual : restriction->op;
  return std::ranges::any_of(values, [&](const Value& wanted) {
    return Satisfies(restriction->type, actual, op, wanted);
  });
}

CqlResult<Where> BindWhere(Binder& binder, const std::vector<Relation>& relations) {
  constexpr std::size_t kRelationsMax = 4096;
  if (relations.size() > kRelationsMax)
    return Invalid("WHERE may have at most {} relations", kRelationsMax);
  const Table& table = binder.table();
  Where where;
  std::vector<Restriction> rest;
  for (const Relation& relation : relations) {
    COT_ASSIGN(Restriction restriction, BindRelation(binder, relation));
    COT_TRY(CheckInWhere(restriction));
    COT_TRY(FindTextIndex(table, restriction));
    std::vector<Restriction>& group = relation.kind == Relation::Kind::kToken ? where.token : rest;
    if (std::ranges::any_of(
            group, [&](const Restriction& other) { return Conflict(other, restriction); })) {
      return Invalid("{} cannot be restricted by more than one relation, except for two bounds",
                     restriction.column().name);
    }
    group.push_back(std::move(restriction));
  }
  std::ranges::sort(rest, {}, [](const Restriction& r) { return r.column().position; });
  const auto exact_key_columns = std::ranges::count_if(rest, [](const Restriction& r) {
    return r.column().kind == Column::Kind::kPartitionKey && r.is_exact();
  });
  std::size_t next = table.partition_columns;  // the clustering column that can narrow the slices
  for (Restriction& restriction : rest) {
    const Column& column = restriction.column();
    const bool narrows = column.kind == Column::Kind::kClustering && column.position == next;
    if (column.kind == Column::Kind::kPartitionKey &&
        std::cmp_equal(exact_key_columns, table.partition_columns)) {
      where.partition.push_back(std::move(restriction));
    } else if (narrows && restriction.is_exact()) {
      next += restriction.columns.size();
      where.prefix.push_back(std::move(restriction));
    } else {
      (narrows && IsBound(restriction.op) ? where.bounds : where.filters)
          .push_back(std::move(restriction));
    }
  }
  return where;
}

bool Where::restricts_clustering() const {
  return !prefix.empty() || !bounds.empty() ||
         std::ranges::any_of(filters, [](const Restriction& r) {
           return r.column().kind == Column::Kind::kClustering;
         });
}

bool Where::takes_whole_partitions() const {
  return !restricts_clustering() && std::ranges::none_of(filters, [](const Restriction& r) {
    return r.column().kind == Column::Kind::kRegular;
  });
}

std::size_t Where::prefix_columns() const {
  std::size_t count = 0;
  for (const Restriction& restriction : prefix) count += restriction.columns.size();
  return count;
}

bool Where::Fixes(const Column& column) const {
  return std::ranges::any_of(std::array{&partition, &prefix, &filters}, [&](const auto* group) {
    return std::ranges::any_of(*group, [&](const Restriction& r) {
      return r.is_exact() && r.values.size() == 1 && !r.is_list_marker &&
             RangeContains(r.columns, &column);
    });
  });
}

CqlResult<std::vector<std::string>> Where::Partitions(const Context& context) const {
  std::vector<std::vector<std::string>> keys(1);
  std::size_t bytes = 0;
  for (const Restriction& restriction : partition) {
    COT_ASSIGN(auto alternatives, Alternatives(restriction, context));
    if (alternatives.size() == 1 && keys.size() == 1) {
      keys.front().push_back(std::move(alternatives.front().front()));
      continue;
    }
    std::map<std::string, std::string> sorted;
    for (auto& one : alternatives)
      sorted.try_emplace(KeyOf(restriction.type, one.front()), one.front());
    std::vector<std::vector<std::string>> longer;
    for (const std::vector<std::string>& key : keys) {
      for (const auto& [order, value] : sorted) {
        longer.emplace_back(key).push_back(value);
        for (const std::string& part : longer.back()) bytes += part.size();
        COT_TRY(CheckCombinations(longer.size(), bytes));
      }
    }
    keys = std::move(longer);
  }
  std::vector<std::string> partitions;
  for (const std::vector<std::string>& key : keys) {
    COT_ASSIGN(std::string id, PartitionOf(key));
    COT_TRY(context.Reserve(sizeof(std::string) + id.size()));
    partitions.push_back(std::move(id));
  }
  if (token.empty()) return partitions;
  COT_ASSIGN(const std::optional<PartitionRange> range, Range(context));
  std::erase_if(partitions, [&](const std::string& id) {
    return !range || id < range->from || (!range->to.empty() && id >= range->to);
  });
  return partitions;
}

CqlResult<std::optional<PartitionRange>> Where::Range(const Context& context) const {
  PartitionRange range;
  for (const Restriction& restriction : token) {
    COT_ASSIGN(const Values values, restriction.Evaluate(context));
    if (!values.front() || values.front()->empty()) return Invalid("Invalid null token value");
    const std::int64_t value = DecodeInteger(*values.front());
    const Operator op = restriction.op;
    const std::string at = tables::TokenBound(value);
    const std::string after = value == INT64_MAX ? "" : tables::TokenBound(value + 1);
    if (op == Operator::kGreater && after.empty()) return std::nullopt;
    if (!IsUpperBound(op)) range.from = op == Operator::kGreater ? after : at;
    // No key has the least token. As an upper bound it stands for the end of the ring.
    if (!IsLowerBound(op) && value != INT64_MIN) range.to = op == Operator::kLess ? at : after;
  }
  if (!range.to.empty() && range.from >= range.to) return std::nullopt;
  return range;
}

CqlResult<std::vector<std::string>> Where::Prefixes(
    const Context& context, std::map<std::string, std::string>* exact) const {
  std::vector<std::string> prefixes(1);
  std::size_t bytes = 0;
  for (const Restriction& restriction : prefix) {
    COT_ASSIGN(const auto alternatives, Alternatives(restriction, context));
    std::vector<std::string> longer;
    for (const std::string& known : prefixes) {
      for (const std::vector<std::string>& values : alternatives) {
        std::string& key = longer.emplace_back(known);
        for (std::size_t i = 0; i < values.size(); ++i) {
          AppendKey(key, restriction.columns[i]->type, values[i],
                    restriction.columns[i]->descending);
        }
        if (exact != nullptr) {
          std::string given = (*exact)[known];
          for (const std::string& value : values) PutLengthPrefixed(given, value);
          COT_TRY(context.Reserve(key.size() + given.size()));
          exact->try_emplace(key, std::move(given));
        }
        COT_TRY(CheckCombinations(longer.size(), bytes += key.size()));
      }
    }
    prefixes = std::move(longer);
  }
  COT_TRY(context.Reserve(bytes + (prefixes.size() * sizeof(std::string))));
  std::ranges::sort(prefixes);
  prefixes.erase(std::ranges::unique(prefixes).begin(), prefixes.end());
  return prefixes;
}

CqlResult<std::vector<Slice>> Where::Slices(const Context& context) const {
  COT_ASSIGN(const std::vector<std::string> prefixes, Prefixes(context));
  std::vector<std::vector<std::string>> bound_values;
  for (const Restriction& bound : bounds) {
    COT_ASSIGN(auto alternatives, Alternatives(bound, context));
    bound_values.push_back(std::move(alternatives.front()));
  }
  std::vector<Slice> all;
  std::size_t bytes = 0;
  for (const std::string& key : prefixes) {
    std::vector<Slice> slices{tables::PrefixSlice(key)};
    for (std::size_t i = 0; i < bounds.size(); ++i) {
      std::vector<Slice> both;
      for (const Slice& a : SlicesOf(key, bounds[i], bound_values[i])) {
        for (const Slice& b : slices) {
          Slice shared{std::max(a.begin, b.begin), std::min(a.end, b.end)};
          if (!shared.empty()) both.push_back(std::move(shared));
        }
      }
      slices = std::move(both);
    }
    std::ranges::sort(slices, {}, &Slice::begin);
    for (Slice& slice : slices) {
      COT_TRY(CheckCombinations(prefixes.size(), bytes += slice.begin.size() + slice.end.size()));
      if (!all.empty() && all.back().end == slice.begin) {
        all.back().end = std::move(slice.end);
      } else {
        all.push_back(std::move(slice));
      }
    }
  }
  // The slices are copied into each read.
  COT_TRY(context.Reserve(2 * (bytes + (all.size() * sizeof(Slice)))));
  return all;
}

}  // namespace coterie::cql
