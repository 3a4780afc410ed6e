#include "sql/types/value_parts.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/extensions/hstore.h"
#include "sql/types/forms.h"
#include "sql/types/names.h"
#include "sql/types/subscripts.h"

namespace coterie::sql {
namespace {

constexpr std::size_t kNumbersOfStep = 3;

std::vector<SliceBounds> ReadSliceBounds(Arguments pairs) {
  const auto bound_of = [](const Datum& value) -> std::optional<std::int32_t> {
    if (value.integer() == kOmittedBound) return std::nullopt;
    return static_cast<std::int32_t>(value.integer());
  };
  std::vector<SliceBounds> out;
  for (std::size_t i = 0; i + 1 < pairs.size(); i += 2)
    out.push_back({.lower = bound_of(pairs[i]), .upper = bound_of(pairs[i + 1])});
  return out;
}

struct PartAssignment {
  const Datum& value;
  Oid type;
  const CallContext& context;

  /// `whole` after the part that `steps` lead to has got the value.
  SqlResult<Datum> Into(Datum whole, Arguments steps, Arguments subscripts) const {
    if (steps.empty()) return value;
    const auto kind = static_cast<PartStep::Kind>(steps[0].integer());
    const auto number = static_cast<std::size_t>(steps[1].integer());
    const auto container = static_cast<Oid>(steps[2].integer());
    const Arguments rest = steps.subspan(kNumbersOfStep);
    if (kind == PartStep::Kind::kField)
      return IntoField(std::move(whole), container, number, rest, subscripts);
    if (kind == PartStep::Kind::kHstoreKey)
      return WithHstoreValue(whole, subscripts[0].text(), value, context);
    if (container == type_oid::kJsonb) {
      const std::string_view empty = kind == PartStep::Kind::kJsonbIndex ? "[]" : "{}";
      return SetAtJsonbPath(whole.is_null() ? empty : whole.text(), subscripts, value, context);
    }
    if (kind == PartStep::Kind::kSlice) {
      if (value.is_null()) return whole.is_null() ? ArrayOf(ElementOf(container), {}) : whole;
      COT_TRY(SetSlice(&whole, ElementOf(container), ReadSliceBounds(subscripts), value.array(),
                       context));
      return whole;
    }
    std::vector<std::int32_t> at;
    for (const Datum& one : subscripts.first(number))
      at.push_back(static_cast<std::int32_t>(one.integer()));
    const Datum* const old = whole.is_null() ? nullptr : ElementAt(whole.array(), at);
    COT_ASSIGN(Datum element,
               Into(old != nullptr ? *old : Datum(), rest, subscripts.subspan(number)));
    COT_TRY(SetElement(&whole, ElementOf(container), at, std::move(element), context));
    return whole;
  }

  SqlResult<Datum> IntoField(Datum record, Oid container, std::size_t position, Arguments steps,
                             Arguments subscripts) const {
    if (record.is_null()) {
      COT_ASSIGN(const RowShapePtr shape, RequireShape(container, context.style));
      record = shape->Record(Row(shape->fields().size()));
    }
    Array& own = record.OwnArray();
    const Oid expected = steps.empty() ? type : static_cast<Oid>(steps[2].integer());
    if (position >= own.fields.size() || FormOf(own.fields[position]) != FormOf(expected)) {
      return Refuse(state::kMismatch,
                    fmt::format("attribute {} of the record has the wrong type", position + 1));
    }
    COT_ASSIGN(own.elements[position], Into(std::move(own.elements[position]), steps, subscripts));
    return record;
  }
};

SqlResult<Datum> CallByteOfName(Arguments a, Types /*types*/, const CallContext& /*context*/) {
  const std::string& name = a[0].text();
  const std::int64_t at = a[1].integer();
  if (at < 0 || at >= FindType(type_oid::kName)->length) return Datum();
  const auto byte = static_cast<std::size_t>(at);
  return Integer(byte < name.size() ? static_cast<std::int8_t>(name[byte]) : 0);
}

SqlResult<Datum> CallSliceOfArray(Arguments a, Types /*types*/, const CallContext& /*context*/) {
  return SliceOf(a[0].array(), ReadSliceBounds(a.subspan(1)));
}

SqlResult<Datum> CallAssignPart(Arguments a, Types types, const CallContext& context) {
  const Arguments subscripts = a.subspan(3);
  if (std::ranges::any_of(subscripts, &Datum::is_null))
    return Refuse(state::kNullNotAllowed, "array subscript in assignment must not be null");
  const PartAssignment assignment{.value = a[1], .type = types[1], .context = context};
  return assignment.Into(a[0], a[2].array().elements, subscripts);
}

}  // namespace

Datum EncodeSteps(std::span<const PartStep> steps) {
  Row numbers;
  for (const PartStep& step : steps) {
    numbers.insert(numbers.end(), {Integer(static_cast<std::int64_t>(step.kind)),
                                   Integer(step.number), Integer(step.container)});
  }
  return ArrayOf(type_oid::kInt8, std::move(numbers));
}

constinit const Function kByteOfName =
    InternalFunction("name_subscript", 'i', true, CallByteOfName);
constinit const Function kSliceOfArray =
    InternalFunction("array_slice", 'i', true, CallSliceOfArray);
constinit const Function kAssignPart = InternalFunction("assign_part", 's', false, CallAssignPart);

}  // namespace coterie::sql
