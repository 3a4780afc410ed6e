#include "sql/types/type_methods.h"

#include <algorithm>
#include <array>

#include "base/assert.h"
#include "sql/types/extensions/extension.h"

namespace coterie::sql {

namespace functions {
#define COT_TYPE_METHODS(oid, methods) extern const TypeMethods methods;
#include "sql/types/type_methods.inc"
#undef COT_TYPE_METHODS
}  // namespace functions

namespace {

struct TypeWithMethods {
  Oid type;
  const TypeMethods* methods;
};
constexpr TypeWithMethods kTypesWithMethods[] = {
    {0, nullptr},
#define COT_TYPE_METHODS(oid, methods) {oid, &functions::methods},
#include "sql/types/type_methods.inc"
#undef COT_TYPE_METHODS
};

const TypeMethods& RequireMethods(Oid type) {
  const TypeMethods* const methods = MethodsOf(type);
  COT_ASSERT(methods != nullptr);
  return *methods;
}

}  // namespace

const TypeMethods* MethodsOf(Oid type) {
  if (IsOfCatalog(type)) return MethodsOfCatalogType(type);
  if (IsExtensionMember(type)) return MethodsOfExtensionType(type);
  const auto* const row =
      std::ranges::lower_bound(kTypesWithMethods, type, {}, &TypeWithMethods::type);
  return row != std::end(kTypesWithMethods) && row->type == type ? row->methods : nullptr;
}

SqlResult<Datum> FitCustomValue(Oid type, std::string value, std::int32_t modifier,
                                bool on_request) {
  type = RepresentationOf(type);
  const TypeMethods& methods = RequireMethods(type);
  if (modifier < 0 || methods.fit == nullptr) return Datum(std::move(value));
  return Then(methods.fit(type, value, modifier, on_request),
              [](std::string fitted) { return Datum(std::move(fitted)); });
}

bool IsValidCustomValue(Oid type, std::string_view value) {
  type = RepresentationOf(type);
  const TypeMethods& methods = RequireMethods(type);
  return methods.is_valid == nullptr || methods.is_valid(type, value);
}

std::string SortKeyOf(Oid type, std::string_view value) {
  type = RepresentationOf(type);
  const TypeMethods& methods = RequireMethods(type);
  return methods.sort_key == nullptr ? std::string(value) : methods.sort_key(type, value);
}

std::optional<std::string> CustomValueOfSortKey(Oid type, std::string_view key) {
  type = RepresentationOf(type);
  const TypeMethods& methods = RequireMethods(type);
  std::optional<std::string> value =
      methods.from_sort_key == nullptr ? std::string(key) : methods.from_sort_key(type, key);
  return value && IsValidCustomValue(type, *value) ? value : std::nullopt;
}

int CompareCustomValues(Oid type, std::string_view a, std::string_view b) {
  type = RepresentationOf(type);
  const TypeMethods& methods = RequireMethods(type);
  if (methods.compare != nullptr) return methods.compare(type, a, b);
  if (methods.sort_key == nullptr) return a.compare(b);
  return methods.sort_key(type, a).compare(methods.sort_key(type, b));
}

SqlStatus WireReader::Finish() const {
  if (!ok()) return Refuse(state::kProtocol, "insufficient data left in message");
  if (!rest().empty()) return Refuse(state::kBadBinary, "incorrect binary data format");
  return {};
}

SqlResult<std::string> FixedFromBinary(std::string_view bytes, std::size_t size) {
  WireReader in(bytes);
  in.Take(size);
  if (auto read = in.Finish(); !read) return std::unexpected(std::move(read.error()));
  return std::string(bytes);
}

std::string HeldBytes(Oid /*type*/, std::string_view value) { return std::string(value); }

void AppendBigEndian(std::uint64_t value, int bytes, std::string& out) {
  for (int i = bytes - 1; i >= 0; --i)
    out += static_cast<char>(value >> static_cast<unsigned>(8 * i));
}

}  // namespace coterie::sql
