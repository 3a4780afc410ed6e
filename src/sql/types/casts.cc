#include <algorithm>

#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/coercion.h"
#include "sql/types/forms.h"
#include "sql/types/names.h"
#include "sql/types/numeric.h"
#include "sql/types/texts.h"
#include "sql/types/times.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

/// Makes a value fit a column's modifier.
SqlResult<Datum> Fit(Oid type, Datum value, std::int32_t modifier, bool on_request) {
  if (modifier < 0) return value;
  switch (type) {
    case type_oid::kVarchar:
    case type_oid::kBpchar:
      return FitText(type, value, modifier, on_request);
    case type_oid::kNumeric:
      return Then(ApplyNumericModifier(Unpack(value.text()), modifier), ToDatum);
    case type_oid::kTime:
      return Integer(RoundTime(value.integer(), modifier));
    case type_oid::kTimetz: {
      Timetz time = UnpackTimetz(value.text());
      time.time = RoundTime(time.time, modifier);
      return Datum(Pack(time));
    }
    case type_oid::kTimestamp:
    case type_oid::kTimestamptz:
      if (!IsFiniteTimestamp(value.integer())) return value;
      return CheckedTimestamp(RoundTime(value.integer(), modifier));
    case type_oid::kInterval:
      return Then(ApplyIntervalModifier(value.interval(), modifier),
                  [](const Interval& fitted) { return Datum(fitted); });
    default:
      if (MethodsOf(type) == nullptr) return value;
      return FitCustomValue(type, value.text(), modifier, on_request);
  }
}

SqlResult<Datum> CastElements(const Array& from, Oid to, std::int32_t modifier, CastContext context,
                              const CallContext& call) {
  const Oid element = ElementOf(to);
  Array array{.element = element, .dimensions = from.dimensions};
  if (from.elements.empty() && ArrayTypeOf(to) == 0) array.dimensions.clear();  // of an oidvector
  array.elements.reserve(from.elements.size());
  for (const Datum& value : from.elements) {
    auto turned = Cast(value, from.element, element, modifier, context, call);
    if (!turned) return turned;
    array.elements.push_back(std::move(*turned));
  }
  return Datum(std::move(array));
}

/// By position. A field that has no cast is read from its text, as PL/pgSQL assigns it.
SqlResult<Datum> CastFields(const Array& from, Oid to, const CallContext& call) {
  COT_ASSIGN(const RowShapePtr shape, RequireShape(to, call.style));
  Row values(shape->fields().size());
  for (std::size_t i = 0; i < std::min(values.size(), from.fields.size()); ++i) {
    if (from.elements[i].is_null()) continue;
    const Field& field = shape->fields()[i];
    const Oid type = from.fields[i];
    if (CanCast(type, field.type, CastContext::kAssignment, call.style.names)) {
      COT_ASSIGN(values[i], Cast(from.elements[i], type, field.type, field.modifier,
                                 CastContext::kAssignment, call));
    } else {
      COT_ASSIGN(values[i], FromText(field.type, field.modifier,
                                     ToText(type, from.elements[i], call.style), call.style));
    }
  }
  return shape->Record(std::move(values));
}

/// A value of a row type keeps that type as a `record`.
Datum AsRecord(Datum value, Oid from) {
  if (IsRowType(from) && value.array().row_type != from) value.OwnArray().row_type = from;
  return value;
}

/// An oid has no sign, an integer has; the bits are the same.
Datum Held(Oid type, const Datum& value) {
  if (FormOf(type) != Form::kInteger || WidthOf(type) != 4) return value;
  if (type == type_oid::kInt4) return Integer(static_cast<std::int32_t>(value.integer()));
  return type == type_oid::kDate ? value : Integer(static_cast<std::uint32_t>(value.integer()));
}

/// A function of two arguments also takes the modifier.
SqlResult<Datum> CallCast(const Function& function, const Datum& value, Oid from,
                          std::int32_t modifier, const CallContext& call) {
  if (function.arguments.size() == 1)
    return function.call(std::span(&value, 1), std::span(&from, 1), call);
  const Datum arguments[] = {value, Integer(modifier)};
  const Oid types[] = {from, type_oid::kInt4};
  return function.call(arguments, types, call);
}

std::unexpected<SqlError> NoCast(Oid from, Oid to) {
  return Refuse(state::kCannotCast,
                fmt::format("cannot cast type {} to {}", FormatType(from, -1), FormatType(to, -1)));
}

}  // namespace

SqlResult<Datum> Cast(const Datum& value, Oid from, Oid to, std::int32_t modifier,
                      CastContext context, const CallContext& call) {
  if (value.is_null()) return value;
  if (IsDomain(from) || IsDomain(to)) {
    const TypeRef base = BaseType(to, modifier, call.style.names);
    return Cast(value, BaseType(from, call.style.names), base.type, base.modifier, context, call);
  }
  const bool on_request = context == CastContext::kExplicit;
  const auto fit = [&](Datum turned) { return Fit(to, std::move(turned), modifier, on_request); };
  const auto by_text = [&](std::string_view text) {
    // Only an interval's fields change what its text means.
    return Then(FromText(to, to == type_oid::kInterval ? modifier : -1, text, call.style), fit);
  };
  if (from == type_oid::kUnknown) return by_text(value.text());
  if (to == type_oid::kAny) return value;
  const Pathway way = FindPathway(from, to, context, call.style.names);
  switch (way.kind) {
    case Pathway::Kind::kNone:
      return NoCast(from, to);
    case Pathway::Kind::kSame:
      if (IsComposite(to)) return AsRecord(value, from);
      if (value.is_array() && modifier >= 0) {
        return CastElements(value.array(), to, modifier, context, call);
      }
      return fit(Held(to, value));
    case Pathway::Kind::kFunction:
      return Then(CallCast(*way.function, value, from, modifier, call), [&](const Datum& turned) {
        return turned.is_null() ? turned : fit(Held(to, turned));
      });
    case Pathway::Kind::kElements:
      return CastElements(value.array(), to, modifier, context, call);
    case Pathway::Kind::kFields:
      return CastFields(value.array(), to, call);
    case Pathway::Kind::kText:
      return by_text(ToText(from, value, call.style));
  }
  return NoCast(from, to);
}

}  // namespace coterie::sql
