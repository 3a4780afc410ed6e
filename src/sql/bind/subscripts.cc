// Fields, elements and slices of a value: selecting them, and assigning to them.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/routine_binder.h"
#include "sql/bind/type_binders.h"
#include "sql/scoped_assign.h"
#include "sql/types/arrays.h"
#include "sql/types/extensions/hstore.h"
#include "sql/types/names.h"
#include "sql/types/value_parts.h"

namespace coterie::sql {

namespace {

bool IsSubscript(const Node* step) { return step->node_case == COT_NODE(A_INDICES); }

/// Takes the subscripts off the front of `*steps`. Together they select one element or slice.
Nodes TakeSubscripts(Nodes* steps) {
  const Nodes taken(steps->begin(), std::ranges::find_if_not(*steps, IsSubscript));
  *steps = steps->subspan(taken.size());
  return taken;
}

bool HasSlice(Nodes subscripts) {
  return std::ranges::any_of(subscripts, [](const Node* one) { return one->a_indices->is_slice; });
}

ExprPtr CallOfPartFunction(const Function& function, Oid result, std::vector<ExprPtr> arguments) {
  ExprPtr out = Expr::Make(Expr::Kind::kCall, result, std::move(arguments));
  out->call = {.function = &function, .arguments = {}, .result = result};
  for (const ExprPtr& argument : out->arguments) out->call.arguments.push_back(argument->type);
  out->modifier = out->arguments[0]->modifier;
  out->location = out->arguments[0]->location;
  return out;
}

SqlError CannotSubscript(Oid type) {
  return {
      .state = "42804",
      .message = fmt::format("cannot subscript type {} because it does not support subscripting",
                             FormatType(type, -1))};
}

/// The only subscript that an hstore takes.
SqlResult<const Node*> HstoreSubscript(Nodes subscripts) {
  if (subscripts.size() == 1 && !HasSlice(subscripts)) return subscripts[0]->a_indices->uidx;
  return Refuse("0A000", "hstore allows only one subscript");
}

constexpr std::string_view kMisplacedStar = "row expansion via \"*\" is not supported here";

}  // namespace

SqlResult<ExprPtr> SubscriptBinder::BindSteps(ExprPtr value, Nodes steps) {
  while (!steps.empty()) {
    const int location = value->location;
    if (IsSubscript(steps.front())) {
      COT_ASSIGN(value, BindSubscripts(std::move(value), TakeSubscripts(&steps)));
      continue;
    }
    if (steps.front()->node_case == COT_NODE(A_STAR))
      return binder_.Refuse("0A000", std::string(kMisplacedStar), location);
    COT_ASSIGN(value, binder_.SelectField(std::move(value), WordOf(steps.front()), location));
    steps = steps.subspan(1);
  }
  return value;
}

SqlResult<ExprPtr> SubscriptBinder::BindSubscripts(ExprPtr value, Nodes subscripts) {
  const TypeRef type =
      BaseType(binder_.TypeOf(*value), value->modifier, binder_.context_->names.get());
  value = DomainBinder(binder_).ToBase(std::move(value));
  if (type.type == type_oid::kJsonb) {
    std::vector<ExprPtr> arguments = {value};
    COT_TRY(BindJsonbPath(subscripts, &arguments));
    return binder_.BindFunction("jsonb_extract_path", std::move(arguments), value->location);
  }
  if (type.type == type_oid::kHstore) {
    COT_ASSIGN(const Node* const subscript, HstoreSubscript(subscripts));
    COT_ASSIGN(ExprPtr key, binder_.Bind(subscript));
    COT_ASSIGN(key, binder_.Coerce(std::move(key), type_oid::kText, -1, CastContext::kAssignment));
    return CallOfPartFunction(*FindFunction(kHstoreValueOfKey), type_oid::kText,
                              {std::move(value), std::move(key)});
  }
  const bool slice = HasSlice(subscripts);
  const bool byte_of_name = type.type == type_oid::kName && subscripts.size() == 1 && !slice;
  if (CategoryOf(type.type) != 'A' && !byte_of_name)
    return std::unexpected(binder_.At(CannotSubscript(type.type), value->location));
  std::vector<ExprPtr> arguments = {std::move(value)};
  COT_TRY(BindBounds(subscripts, &arguments));
  if (byte_of_name) return CallOfPartFunction(kByteOfName, type_oid::kChar, std::move(arguments));
  const Oid element = ElementOf(type.type);
  ExprPtr out = slice
                    ? CallOfPartFunction(kSliceOfArray, ArrayTypeOf(element), std::move(arguments))
                    : Expr::Make(Expr::Kind::kSubscript, element, std::move(arguments));
  out->modifier = type.modifier;
  return out;
}

SqlResult<bool> SubscriptBinder::BindJsonbPath(Nodes subscripts, std::vector<ExprPtr>* out) {
  if (HasSlice(subscripts)) return Refuse("42804", "jsonb subscript does not support slices");
  bool begins_with_index = false;
  for (const Node* const subscript : subscripts) {
    COT_ASSIGN(ExprPtr key, binder_.Bind(subscript->a_indices->uidx));
    const Oid type = binder_.TypeOf(*key);
    const bool is_text = CanCast(type, type_oid::kText, CastContext::kImplicit);
    if (!is_text && !CanCast(type, type_oid::kInt4, CastContext::kImplicit)) {
      return binder_.Refuse("42804",
                            fmt::format("subscript type {} is not supported", FormatType(type, -1)),
                            key->location);
    }
    if (subscript == subscripts.front()) begins_with_index = !is_text;
    COT_ASSIGN(out->emplace_back(),
               binder_.Coerce(std::move(key), type_oid::kText, -1, CastContext::kExplicit));
  }
  return begins_with_index;
}

SqlResult<ExprPtr> SubscriptBinder::BindIndex(const Node* index) {
  if (index == nullptr) return Expr::Constant(type_oid::kInt8, Datum(kOmittedBound));
  COT_ASSIGN(ExprPtr value, binder_.Bind(index));
  if (!CanCast(binder_.TypeOf(*value), type_oid::kInt4, CastContext::kAssignment))
    return binder_.Refuse("42804", "array subscript must have type integer", value->location);
  return binder_.Coerce(std::move(value), type_oid::kInt4, -1, CastContext::kAssignment);
}

SqlStatus SubscriptBinder::BindBounds(Nodes subscripts, std::vector<ExprPtr>* out) {
  if (subscripts.size() > kDimensionsMax) {
    return Refuse("54000",
                  fmt::format("number of array dimensions ({}) exceeds the maximum allowed ({})",
                              subscripts.size(), kDimensionsMax));
  }
  const bool slice = HasSlice(subscripts);
  for (const Node* const node : subscripts) {
    const PgQuery__AIndices& subscript = *node->a_indices;
    if (subscript.is_slice) {
      COT_ASSIGN(out->emplace_back(), BindIndex(subscript.lidx));
    } else if (slice) {  // beside a slice, [n] means [1:n]
      out->push_back(Expr::Constant(type_oid::kInt4, Integer(1)));
    }
    COT_ASSIGN(out->emplace_back(), BindIndex(subscript.uidx));
  }
  return {};
}

/// The way from a value to the part of it that is assigned.
struct SubscriptBinder::Path {
  TypeRef type;  ///< of the part that it has reached
  std::string name;
  bool subscripted = false;  ///< by its last step
  std::vector<PartStep> steps{};
  std::vector<ExprPtr> subscripts{};
};

SqlStatus SubscriptBinder::AddField(const Node& step, int location, Path* path) {
  if (step.node_case == COT_NODE(A_STAR))
    return binder_.Refuse("0A000", std::string(kMisplacedStar), location);
  const std::string_view name = WordOf(&step);
  const Oid type = path->type.type;
  const RowShapePtr shape = binder_.FieldsOf(type, path->type.modifier);
  const std::string what =
      fmt::format("cannot assign to field \"{}\" of column \"{}\" because", name, path->name);
  if (shape == nullptr) {
    return binder_.Refuse(
        "42804", fmt::format("{} its type {} is not a composite type", what, FormatType(type, -1)),
        location);
  }
  const int position = binder_.FindField(*shape, name);
  if (position < 0) {
    return binder_.Refuse(
        "42703",
        fmt::format("{} there is no such column in data type {}", what, FormatType(type, -1)),
        location);
  }
  const Field& field = shape->fields()[static_cast<std::size_t>(position)];
  path->steps.push_back({.kind = PartStep::Kind::kField, .number = position, .container = type});
  path->type = {.type = field.type, .modifier = field.modifier};
  path->name = name;
  path->subscripted = false;
  return {};
}

SqlStatus SubscriptBinder::AddSubscripts(Nodes subscripts, int location, Path* path) {
  const Oid type = path->type.type;
  path->subscripted = true;
  if (type == type_oid::kJsonb) {
    COT_ASSIGN(const bool by_index, BindJsonbPath(subscripts, &path->subscripts));
    path->steps.push_back(
        {.kind = by_index ? PartStep::Kind::kJsonbIndex : PartStep::Kind::kJsonbKey,
         .number = static_cast<int>(subscripts.size()),
         .container = type});
    return {};
  }
  if (type == type_oid::kHstore) {
    COT_ASSIGN(const Node* const subscript, HstoreSubscript(subscripts));
    COT_ASSIGN(ExprPtr key, binder_.Bind(subscript));
    COT_ASSIGN(path->subscripts.emplace_back(),
               binder_.Coerce(std::move(key), type_oid::kText, -1, CastContext::kAssignment));
    path->steps.push_back({.kind = PartStep::Kind::kHstoreKey, .number = 1, .container = type});
    path->type = {.type = type_oid::kText};
    return {};
  }
  if (CategoryOf(type) != 'A') return std::unexpected(binder_.At(CannotSubscript(type), location));
  if (ArrayTypeOf(type) != 0) {
    return binder_.Refuse(
        "0A000", fmt::format("assignment to a part of {} is not supported", FormatType(type, -1)),
        location);
  }
  COT_TRY(BindBounds(subscripts, &path->subscripts));
  const bool slice = HasSlice(subscripts);
  path->steps.push_back({.kind = slice ? PartStep::Kind::kSlice : PartStep::Kind::kElement,
                         .number = static_cast<int>(subscripts.size()),
                         .container = type});
  if (!slice) path->type.type = ElementOf(type);
  return {};
}

SqlResult<ExprPtr> SubscriptBinder::Assign(ExprPtr whole, std::string_view name,
                                           const Binder::AssignedPart& part, bool loose,
                                           bool* within_domain) {
  Path path{.type = {whole->type, whole->modifier}, .name = std::string(name)};
  for (Nodes steps = part.indirection; !steps.empty();) {
    if (path.steps.size() > kTypeDepthMax) return Refuse("54001", "the target is nested too deep");
    *within_domain = *within_domain || IsDomain(path.type.type);
    path.type = BaseType(path.type.type, path.type.modifier, binder_.context_->names.get());
    if (IsSubscript(steps.front())) {
      COT_TRY(AddSubscripts(TakeSubscripts(&steps), part.location, &path));
    } else {
      COT_TRY(AddField(*steps.front(), part.location, &path));
      steps = steps.subspan(1);
    }
  }
  const auto [type, modifier] = path.type;
  if (!loose && !RowBinder(binder_).MayCoerce(part.value, type, CastContext::kAssignment)) {
    const std::string what =
        path.subscripted ? fmt::format("subscripted assignment to \"{}\" requires", path.name)
                         : fmt::format("subfield \"{}\" is of", path.name);
    SqlError error{.state = "42804", .hint = "You will need to rewrite or cast the expression."};
    error.message = fmt::format("{} type {} but expression is of type {}", what,
                                FormatType(type, -1), FormatType(binder_.TypeOf(*part.value), -1));
    return std::unexpected(binder_.At(std::move(error), part.location));
  }
  COT_ASSIGN(ExprPtr value,
             loose ? binder_.CoerceAssigned(part.value, type, modifier)
                   : binder_.Coerce(part.value, type, modifier, CastContext::kAssignment));
  const Oid result = whole->type;
  std::vector<ExprPtr> arguments = {std::move(whole), std::move(value),
                                    Expr::Constant(type_oid::kInt8Array, EncodeSteps(path.steps))};
  std::ranges::move(path.subscripts, std::back_inserter(arguments));
  return CallOfPartFunction(kAssignPart, result, std::move(arguments));
}

SqlResult<ExprPtr> Binder::AssignParts(ExprPtr whole, std::string_view name,
                                       std::span<const AssignedPart> parts, bool loose) {
  QueryLevel alone{.clause = "this expression"};
  const ScopedAssign current(level_, level_ != nullptr ? level_ : &alone);
  const Oid type = whole->type;
  if (IsDomain(type)) {
    whole = std::make_shared<Expr>(*DomainBinder(*this).ToBase(std::move(whole)));
    whole->modifier = BaseType(type, -1, context_->names.get()).modifier;
  }
  bool within_domain = false;
  for (const AssignedPart& part : parts) {
    COT_ASSIGN(whole,
               SubscriptBinder(*this).Assign(std::move(whole), name, part, loose, &within_domain));
  }
  if (within_domain) {
    COT_ASSIGN(whole, CheckInput(std::move(whole)));
  }
  return IsDomain(type) ? DomainBinder(*this).ToDomain(std::move(whole), type) : whole;
}

Oid Binder::TypeOfPart(Oid type, Nodes indirection) const {
  while (!indirection.empty()) {
    type = BaseType(type, context_->names.get());
    if (IsSubscript(indirection.front())) {
      if (ElementOf(type) == 0) return type == type_oid::kJsonb ? type : type_oid::kText;
      if (!HasSlice(TakeSubscripts(&indirection))) type = ElementOf(type);
      continue;
    }
    const RowShapePtr shape = FieldsOf(type, -1);
    const int position = shape == nullptr ? -1 : FindField(*shape, WordOf(indirection.front()));
    if (position < 0) return type_oid::kText;
    type = shape->fields()[static_cast<std::size_t>(position)].type;
    indirection = indirection.subspan(1);
  }
  return type;
}

}  // namespace coterie::sql
