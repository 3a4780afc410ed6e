#include <algorithm>

#include "base/coding.h"
#include "sql/types/forms.h"
#include "sql/types/numeric.h"
#include "sql/types/type_methods.h"

// What a row keeps beside its key. A value begins with a number: 0 is NULL, and else it tells how
// many bytes follow, or what kind of thing.

namespace coterie::sql {
namespace {

constexpr int kDepthMax = kTypeDepthMax;
constexpr std::uint64_t kArray = 1, kRecord = 2;

std::uint64_t Zigzag(std::int64_t value) {
  return static_cast<std::uint64_t>(value) << 1 ^ static_cast<std::uint64_t>(value >> 63);
}
std::int64_t Unzigzag(std::uint64_t value) {
  return static_cast<std::int64_t>(value >> 1 ^ (0 - (value & 1)));
}

void PutInteger(std::int64_t value, std::string& out) {
  std::uint64_t left = Zigzag(value);
  const std::size_t begin = out.size();
  out += '\0';
  for (; left != 0; left >>= 8) out += static_cast<char>(left & 0xff);
  out[begin] = static_cast<char>(out.size() - begin);
}

void PutArray(const Array& array, std::string& out) {
  const bool record = array.element == 0 && array.dimensions.empty();
  PutVarint(out, record ? kRecord : kArray);
  if (record) {
    PutVarint(out, array.fields.size());
    for (const Oid field : array.fields) PutVarint(out, field);
  } else {
    PutVarint(out, array.element);
    PutVarint(out, array.dimensions.size());
    for (const auto& dimension : array.dimensions) {
      PutVarint(out, static_cast<std::uint32_t>(dimension.length));
      PutVarint(out, Zigzag(dimension.lower));
    }
  }
  for (std::size_t i = 0; i < array.elements.size(); ++i) {
    AppendValue(record ? array.fields[i] : array.element, array.elements[i], out);
  }
}

using Taken = std::optional<Datum>;
Taken Take(Oid type, std::string_view& bytes, int depth);

std::optional<Array> TakeShape(std::string_view& bytes, std::size_t& count) {
  Array array;
  const auto element = GetVarint(bytes), dimensions = GetVarint(bytes);
  if (!element || !dimensions || *dimensions > 6) return std::nullopt;
  array.element = static_cast<Oid>(*element);
  count = *dimensions == 0 ? 0 : 1;
  for (std::uint64_t i = 0; i < *dimensions; ++i) {
    const auto length = GetVarint(bytes), lower = GetVarint(bytes);
    if (!length || !lower || *length > INT32_MAX) return std::nullopt;
    array.dimensions.push_back(
        {static_cast<std::int32_t>(*length), static_cast<std::int32_t>(Unzigzag(*lower))});
    count *= *length;
    if (count > bytes.size()) return std::nullopt;
  }
  return array;
}

Taken TakeArray(Oid type, std::uint64_t kind, std::string_view& bytes, int depth) {
  if (depth > kDepthMax || kind > kRecord) return std::nullopt;
  Array array;
  std::size_t count = 0;
  if (kind == kRecord) {
    const auto fields = GetVarint(bytes);
    if (!fields || *fields > bytes.size()) return std::nullopt;
    for (std::uint64_t i = 0; i < *fields; ++i) {
      const auto field = GetVarint(bytes);
      if (!field) return std::nullopt;
      array.fields.push_back(static_cast<Oid>(*field));
    }
    count = array.fields.size();
    if (IsRowType(type)) array.row_type = type;
  } else {
    auto shape = TakeShape(bytes, count);
    if (!shape) return std::nullopt;
    array = std::move(*shape);
  }
  array.elements.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {
    auto element = Take(kind == kRecord ? array.fields[i] : array.element, bytes, depth + 1);
    if (!element) return std::nullopt;
    array.elements.push_back(std::move(*element));
  }
  return Datum(std::move(array));
}

Taken TakeInteger(std::size_t size, std::string_view& bytes) {
  if (size > 8 || size > bytes.size()) return std::nullopt;
  std::uint64_t value = 0;
  std::memcpy(&value, bytes.data(), size);
  bytes.remove_prefix(size);
  return Datum(Unzigzag(value));
}

Taken TakeInterval(std::string_view& bytes) {
  const auto time = GetVarint(bytes), days = GetVarint(bytes), months = GetVarint(bytes);
  if (!time || !days || !months) return std::nullopt;
  return Datum(Interval{Unzigzag(*time), static_cast<std::int32_t>(Unzigzag(*days)),
                        static_cast<std::int32_t>(Unzigzag(*months))});
}

Taken TakeText(Oid type, Form form, std::size_t size, std::string_view& bytes) {
  if (size > bytes.size()) return std::nullopt;
  const std::string_view text = bytes.substr(0, size);
  bytes.remove_prefix(size);
  if (form == Form::kNumeric && !IsPackedNumeric(text)) return std::nullopt;
  if (form == Form::kTimetz && size != 12) return std::nullopt;
  if (form == Form::kCustom && !IsValidCustomValue(type, text)) return std::nullopt;
  return Datum(std::string(text));
}

Taken Take(Oid type, std::string_view& bytes, int depth) {
  const auto head = GetVarint(bytes);
  if (!head) return std::nullopt;
  if (*head == 0) return Datum();
  const Form form = FormOf(type);
  switch (form) {
    case Form::kBoolean:
      return Datum(*head == 2);
    case Form::kInteger:
    case Form::kByte:
      return TakeInteger(static_cast<std::size_t>(*head - 1), bytes);
    case Form::kReal: {
      const auto bits = GetFixed64(bytes);
      if (!bits) return std::nullopt;
      const auto real = std::bit_cast<double>(*bits);
      return Datum(RepresentationOf(type) == type_oid::kFloat4
                       ? static_cast<double>(static_cast<float>(real))
                       : real);
    }
    case Form::kInterval:
      return TakeInterval(bytes);
    case Form::kArray:
    case Form::kRecord:
      return TakeArray(type, *head, bytes, depth);
    default:
      return TakeText(type, form, static_cast<std::size_t>(*head - 1), bytes);
  }
}

}  // namespace

void AppendValue(Oid type, const Datum& value, std::string& out) {
  if (value.is_null()) {
    out += '\0';
    return;
  }
  switch (FormOf(type)) {
    case Form::kBoolean:
      out += static_cast<char>(value.boolean() ? 2 : 1);
      return;
    case Form::kInteger:
    case Form::kByte:
      PutInteger(value.integer(), out);
      return;
    case Form::kReal:
      out += '\1';
      PutFixed64(out, std::bit_cast<std::uint64_t>(value.real()));
      return;
    case Form::kInterval:
      out += '\1';
      PutVarint(out, Zigzag(value.interval().microseconds));
      PutVarint(out, Zigzag(value.interval().days));
      PutVarint(out, Zigzag(value.interval().months));
      return;
    case Form::kArray:
    case Form::kRecord:
      PutArray(value.array(), out);
      return;
    default:
      break;
  }
  PutVarint(out, value.text().size() + 1);
  out += value.text();
}

bool PassOverAny(Oid type, Form form, std::string_view& bytes) {
  if (form == Form::kArray || form == Form::kRecord || form == Form::kInterval) {
    return TakeValue(type, bytes).has_value();
  }
  const auto head = GetVarint(bytes);
  if (!head || *head == 0 || form == Form::kBoolean) return head.has_value();
  const std::uint64_t size = form == Form::kReal ? 8 : *head - 1;
  if (size > bytes.size()) return false;
  bytes.remove_prefix(static_cast<std::size_t>(size));
  return true;
}

SqlResult<Datum> TakeValue(Oid type, std::string_view& bytes) {
  auto value = Take(type, bytes, 0);
  if (!value) return Refuse(state::kCorrupt, "a row holds no value of its column's type");
  return std::move(*value);
}

}  // namespace coterie::sql
