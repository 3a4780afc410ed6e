#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/byte_reader.h"
#include "cql/types/value.h"

// The notations of the native protocol: big-endian numbers, and bytes behind their length.
namespace coterie::door::cql {

using ::coterie::cql::AppendInteger;
using ::coterie::cql::Code;
using ::coterie::cql::CqlError;
using ::coterie::cql::CqlResult;
using ::coterie::cql::CqlStatus;
using ::coterie::cql::Refuse;
using ::coterie::cql::Value;

class BodyReader : public ByteReader {
 public:
  using ByteReader::ByteReader;

  std::uint16_t Short() { return static_cast<std::uint16_t>(BigEndian(2)); }
  std::int32_t Int() { return static_cast<std::int32_t>(BigEndian(4)); }
  std::int64_t Long() { return static_cast<std::int64_t>(BigEndian(8)); }
  std::string String() { return std::string(Take(Short())); }
  std::string LongString() { return std::string(Take(static_cast<std::uint32_t>(Int()))); }
  /// A negative length is null.
  Value BytesOf(std::int32_t length) { return length < 0 ? Value() : Value(Take(length)); }
  Value Bytes() { return BytesOf(Int()); }
};

inline void AppendShort(std::string& out, std::size_t number) {
  AppendInteger(out, static_cast<std::int64_t>(number), 2);
}
inline void AppendInt(std::string& out, std::int64_t number) { AppendInteger(out, number, 4); }
/// It is cut to the 65,535 bytes that its length can say.
inline void AppendString(std::string& out, std::string_view text) {
  text = text.substr(0, UINT16_MAX);
  AppendShort(out, text.size());
  out += text;
}
inline void AppendBytes(std::string& out, const Value& bytes) {
  AppendInt(out, bytes ? std::ssize(*bytes) : -1);
  if (bytes) out += *bytes;
}

}  // namespace coterie::door::cql
