// Composite values: their fields, whole rows, and conversions between row types.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/row_markers.h"
#include "sql/bind/type_binders.h"
#include "sql/guard.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

ExprPtr FieldAt(const ExprPtr& record, const RowShape& shape, int position) {
  const auto at = static_cast<std::size_t>(position);
  if (record->kind == Expr::Kind::kRecord) return record->arguments[at];
  const Field& field = shape.fields()[at];
  ExprPtr out = Expr::Make(Expr::Kind::kField, field.type, {record});
  out->modifier = field.modifier;
  out->collation = Derivation::Implicit(field.collation);
  out->place.slot = position;
  out->name = field.name;
  out->location = record->location;
  return out;
}

std::string NameOfRecordField(const Expr& record, std::size_t position) {
  return record.names == nullptr ? fmt::format("f{}", position + 1) : (*record.names)[position];
}

/// A stored row constructor lists the fields that its type had then. Added ones are NULL.
void MoveToPresentFields(const CatalogNames& names, Oid type, std::vector<ExprPtr>* values) {
  const TablePtr relation = IsRowType(type) ? names.objects().FindRowType(type) : nullptr;
  if (relation == nullptr) return;
  names.NoteFields(*relation);
  const std::vector<CatalogNames::VisibleField> original = names.OriginalFieldsOf(*relation);
  if (original.size() != values->size()) return;
  std::vector<ExprPtr> present(relation->shape->fields().size(),
                               Expr::Constant(type_oid::kUnknown, Datum()));
  for (std::size_t i = 0; i < original.size(); ++i) {
    if (original[i].position >= 0)
      present[static_cast<std::size_t>(original[i].position)] = (*values)[i];
  }
  *values = std::move(present);
}

SqlError CannotCastRow(Oid from, Oid to, std::string detail = {}) {
  return {
      .state = "42846",
      .message = fmt::format("cannot cast type {} to {}", FormatType(from, -1), FormatType(to, -1)),
      .detail = std::move(detail)};
}

}  // namespace

RowShapePtr Binder::FieldsOf(Oid type, std::int32_t modifier) const {
  if (type == type_oid::kRecord) return session_.record_types.ShapeOf(modifier);
  return IsComposite(type) ? context_->names->ShapeOf(type) : nullptr;
}

int Binder::FindField(const RowShape& shape, std::string_view name) const {
  const Oid type = shape.row_type();
  const TablePtr relation = IsRowType(type) ? session_.catalog->FindRowType(type) : nullptr;
  if (relation == nullptr) return shape.Find(name);
  context_->names->NoteFields(*relation);  // a later field must not hide a function of its name
  for (const CatalogNames::VisibleField& field : context_->names->FieldsOf(*relation)) {
    if (field.name != name) continue;
    context_->names->NoteField(*relation, field.column);
    return field.position;
  }
  return -1;
}

SqlResult<ExprPtr> Binder::SelectField(ExprPtr record, std::string_view name, int location) {
  const Oid type = TypeOf(*record);
  const ExprPtr base = WithoutRowMarker(DomainBinder(*this).ToBase(record));
  if (const TablePtr relation =
          IsRowType(base->type) ? session_.catalog->FindRowType(base->type) : nullptr) {
    if (const int position = FindField(*relation->shape, name); position >= 0)
      return FieldAt(base, *relation->shape, position);
  } else if (base->kind == Expr::Kind::kRecord) {
    for (std::size_t i = 0; i < base->arguments.size(); ++i) {
      if (NameOfRecordField(*base, i) == name) return base->arguments[i];
    }
  } else if (const RowShapePtr shape = FieldsOf(base->type, base->modifier)) {
    if (const int position = shape->Find(name); position >= 0)
      return FieldAt(base, *shape, position);
  }
  COT_ASSIGN(ExprPtr call, BindFieldCall(std::move(record), name, location));
  if (call != nullptr) return call;
  if (type == type_oid::kRecord) {
    return Refuse("42703",
                  fmt::format("could not identify column \"{}\" in record data type", name),
                  location);
  }
  if (IsComposite(type)) {
    return Refuse(
        "42703", fmt::format("column \"{}\" not found in data type {}", name, FormatType(type, -1)),
        location);
  }
  return Refuse("42809",
                fmt::format("column notation .{} applied to type {}, which is not a composite type",
                            name, FormatType(type, -1)),
                location);
}

SqlResult<std::vector<Binder::Target>> Binder::ExpandFields(ExprPtr record) {
  record = WithoutRowMarker(DomainBinder(*this).ToBase(std::move(record)));
  const Oid type = TypeOf(*record);
  std::vector<Target> out;
  if (const TablePtr relation = IsRowType(type) ? session_.catalog->FindRowType(type) : nullptr) {
    for (const CatalogNames::VisibleField& field : context_->names->FieldsOf(*relation)) {
      context_->names->NoteField(*relation, field.column);
      out.push_back({.name = std::string(field.name),
                     .value = FieldAt(record, *relation->shape, field.position)});
    }
  } else if (record->kind == Expr::Kind::kRecord) {
    for (std::size_t i = 0; i < record->arguments.size(); ++i)
      out.push_back({.name = NameOfRecordField(*record, i), .value = record->arguments[i]});
  } else if (const RowShapePtr shape = FieldsOf(type, record->modifier)) {
    for (const Field& field : shape->fields())
      out.push_back({field.name, FieldAt(record, *shape, static_cast<int>(out.size()))});
  } else if (type == type_oid::kRecord) {
    return Refuse("42809", "record type has not been registered");
  } else {
    return Refuse("42809", fmt::format("type {} is not composite", FormatType(type, -1)));
  }
  return out;
}

bool RowBinder::IsStar(const Node& node) {
  Nodes steps;
  if (node.node_case == COT_NODE(COLUMN_REF)) steps = COT_NODES(node.column_ref, fields);
  if (node.node_case == COT_NODE(A_INDIRECTION)) steps = COT_NODES(node.a_indirection, indirection);
  return !steps.empty() && steps.back()->node_case == COT_NODE(A_STAR);
}

SqlStatus RowBinder::ExpandStarNode(const Node& node, std::vector<Binder::Target>* out) {
  if (node.node_case == COT_NODE(COLUMN_REF))
    return binder_.ExpandStarOrVariable(*node.column_ref, out);
  const Nodes steps = COT_NODES(node.a_indirection, indirection);
  COT_ASSIGN(ExprPtr value, binder_.Bind(node.a_indirection->arg));
  COT_ASSIGN(value,
             SubscriptBinder(binder_).BindSteps(std::move(value), steps.first(steps.size() - 1)));
  COT_ASSIGN(std::vector<Binder::Target> fields, binder_.ExpandFields(std::move(value)));
  std::ranges::move(fields, std::back_inserter(*out));
  return {};
}

SqlResult<std::vector<ExprPtr>> RowBinder::BindList(Nodes items) {
  constexpr std::size_t kExpandedMax = 1664;
  std::vector<ExprPtr> out;
  out.reserve(items.size());
  for (const Node* const item : items) {
    if (!IsStar(*item)) {
      COT_ASSIGN(out.emplace_back(), binder_.Bind(item));
      continue;
    }
    std::vector<Binder::Target> fields;
    COT_TRY(ExpandStar(*item, &fields));
    for (Binder::Target& field : fields) out.push_back(std::move(field.value));
    if (out.size() > kExpandedMax)
      return Refuse("54011", "ROW expressions can have at most 1664 entries");
  }
  return out;
}

void RowBinder::NoteFields(Expr& value) {
  if (value.kind == Expr::Kind::kCase && value.joined) {
    NoteFields(*value.arguments[1]);
    value.modifier = value.arguments[1]->modifier;
  }
  if (value.kind != Expr::Kind::kRecord || value.type != type_oid::kRecord ||
      value.modifier != -1 || !HasStack()) {
    return;
  }
  std::vector<Field> fields;
  fields.reserve(value.arguments.size());
  for (const ExprPtr& field : value.arguments) {
    NoteFields(*field);
    fields.push_back({.name = NameOfRecordField(value, fields.size()),
                      .type = field->type,
                      .modifier = field->modifier,
                      .collation = DerivationOf(*field).stored()});
  }
  value.modifier = binder_.session_.record_types.ModifierOf(std::move(fields));
}

ExprPtr RowBinder::WholeRow(const Source& source, std::vector<ExprPtr> columns) {
  ExprPtr out = Expr::Make(Expr::Kind::kRecord, type_oid::kRecord, std::move(columns));
  const Oid declared = source.row_type != 0 || source.table == nullptr
                           ? source.row_type
                           : source.table->stored.row_type();
  const RowShapePtr shape = declared != 0 ? binder_.context_->names->ShapeOf(declared) : nullptr;
  const auto has_type = [](const ExprPtr& value, const Field& field) {
    return PlainType(value->type) == PlainType(field.type);
  };
  if (shape != nullptr && std::ranges::equal(out->arguments, shape->fields(), has_type)) {
    out->type = shape->row_type();
    out->names = shape->names();
    out = NullIfNotFound(source, std::move(out));
    if (!IsDomain(declared)) return out;
    ExprPtr domain = Expr::Make(Expr::Kind::kCast, declared, {out});
    domain->compared = out->type;
    return domain;
  }
  std::vector<std::string> names;
  names.reserve(out->arguments.size());
  for (const VisibleColumn& column : source.columns) names.push_back(column.name);
  // A view's definition may not see the last columns of its table.
  for (std::size_t i = names.size(); i < out->arguments.size(); ++i)
    names.push_back(out->arguments[i]->name);
  out->names = std::make_shared<const std::vector<std::string>>(std::move(names));
  return NullIfNotFound(source, std::move(out));
}

ExprPtr RowBinder::NullIfNotFound(const Source& source, ExprPtr row) {
  // In PostgreSQL 15, the row of a join is a row constructor, which is never NULL.
  if (!source.nullable || source.is_join) return row;
  int depth = 0;
  for (QueryLevel* level = binder_.level_; level != nullptr; level = level->outer, ++depth) {
    for (Source& one : level->sources) {
      if (&one != &source) continue;
      AddRowMarker(&one, *binder_.ids_);
      binder_.Capture(depth, *one.marker);
      return MakeOptionalRow(Deepened(one.marker, depth), std::move(row));
    }
  }
  return row;
}

bool RowBinder::IsDescendant(Oid row_type, Oid ancestor) const {
  if (!IsRowType(row_type) || !IsRowType(ancestor)) return false;
  const Catalog& catalog = *binder_.session_.catalog;
  std::set<Oid> seen;
  for (std::vector<TablePtr> left = {catalog.FindRowType(row_type)}; !left.empty();) {
    const TablePtr table = std::move(left.back());
    left.pop_back();
    if (table == nullptr || !seen.insert(table->oid()).second) continue;
    if (table->stored.row_type() == ancestor || table->stored.of_type() == ancestor) return true;
    for (const Oid parent : table->stored.parents()) left.push_back(catalog.Find(parent));
  }
  return false;
}

bool RowBinder::MayCoerce(const ExprPtr& value, Oid type, CastContext context) {
  const CatalogNames* const names = binder_.context_->names.get();
  if (CanCast(binder_.TypeOf(*value), type, context, names)) return true;
  const ExprPtr base = DomainBinder(binder_).ToBase(value);
  if (IsDescendant(base->type, BaseType(type, names))) return true;
  const SqlResult<ExprPtr> own = binder_.BindUserCast(base, BaseType(type, names), context);
  return !own || *own != nullptr;
}

SqlResult<ExprPtr> RowBinder::CoerceRow(ExprPtr value, TypeRef to, CastContext context) {
  // As in PostgreSQL, a subquery's row is converted field by field, even if no row was found.
  if (value->type == type_oid::kRecord && to.type != value->type) value = WithoutRowMarker(value);
  const bool written = value->kind == Expr::Kind::kRecord && value->type == type_oid::kRecord;
  if (const RowShapePtr shape = written ? binder_.FieldsOf(to.type, to.modifier) : nullptr)
    return CoerceFields(*value, *shape, to, context);
  if (value->type == to.type) return value;
  if (to.type == type_oid::kRecord) {
    ExprPtr out = Expr::Make(Expr::Kind::kCast, to.type, {value});
    out->compared = value->type;
    out->location = value->location;
    return out;
  }
  if (IsDescendant(value->type, to.type)) return ToAncestor(std::move(value), to.type);
  return std::unexpected(binder_.At(CannotCastRow(value->type, to.type), value->location));
}

SqlResult<ExprPtr> RowBinder::CoerceFields(const Expr& row, const RowShape& shape, TypeRef to,
                                           CastContext context) {
  COT_TRY(CheckStack());
  const auto refuse = [&](std::string detail) {
    detail = binder_.context_->names->WithNames(std::move(detail));
    return std::unexpected(
        binder_.At(CannotCastRow(row.type, to.type, std::move(detail)), row.location));
  };
  auto out = std::make_shared<Expr>(row);
  const CatalogNames& names = *binder_.context_->names;
  if (names.bound() != nullptr) MoveToPresentFields(names, to.type, &out->arguments);
  for (std::size_t i = 0; i < shape.fields().size(); ++i) {
    if (i == out->arguments.size()) return refuse("Input has too few columns.");
    const Field& field = shape.fields()[i];
    ExprPtr& value = out->arguments[i];
    if (!MayCoerce(value, field.type, context)) {
      return refuse(fmt::format("Cannot cast type {} to {} in column {}.",
                                FormatType(value->type, -1), FormatType(field.type, -1), i + 1));
    }
    COT_ASSIGN(value, binder_.Coerce(std::move(value), field.type, field.modifier, context));
  }
  if (out->arguments.size() > shape.fields().size()) return refuse("Input has too many columns.");
  out->type = to.type;
  out->modifier = to.modifier;
  out->names = shape.names();
  return out;
}

SqlResult<ExprPtr> RowBinder::ToAncestor(ExprPtr row, Oid ancestor) {
  const RowShapePtr from = binder_.FieldsOf(row->type, -1), to = binder_.FieldsOf(ancestor, -1);
  if (from == nullptr || to == nullptr) return std::unexpected(CannotCastRow(row->type, ancestor));
  Let let;
  const bool whole = row->kind == Expr::Kind::kRecord;
  if (!whole) row = let.Share(std::move(row));
  ExprPtr out = Expr::Make(Expr::Kind::kRecord, ancestor);
  out->names = to->names();
  for (const Field& field : to->fields()) {
    const int position = from->Find(field.name);
    if (position < 0) return std::unexpected(CannotCastRow(row->type, ancestor));
    out->arguments.push_back(FieldAt(row, *from, position));
  }
  if (whole) return out;
  ExprPtr present = Expr::Make(Expr::Kind::kIsNotNull, type_oid::kBool, {row});
  return std::move(let).In(
      Expr::Make(Expr::Kind::kCase, ancestor, {present, out, Expr::Constant(ancestor, Datum())}));
}

}  // namespace coterie::sql
