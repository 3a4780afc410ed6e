#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::cql {

/// The numbers are those of the native protocol.
enum class TypeId : std::uint16_t {
  kAscii = 0x01,
  kBigint = 0x02,
  kBlob = 0x03,
  kBoolean = 0x04,
  kCounter = 0x05,
  kDecimal = 0x06,
  kDouble = 0x07,
  kFloat = 0x08,
  kInt = 0x09,
  kTimestamp = 0x0B,
  kUuid = 0x0C,
  kText = 0x0D,
  kVarint = 0x0E,
  kTimeuuid = 0x0F,
  kInet = 0x10,
  kDate = 0x11,
  kTime = 0x12,
  kSmallint = 0x13,
  kTinyint = 0x14,
  kDuration = 0x15,
  kList = 0x20,
  kMap = 0x21,
  kSet = 0x22,
  kVector = 0x2F,  ///< the protocol has no number for it, and sends its class name
  kUser = 0x30,
  kTuple = 0x31,
};

struct Type {
  TypeId id = TypeId::kBlob;
  std::vector<Type> parts{};  ///< the element; the key and the value; or the fields
  bool frozen = false;
  // Of a user-defined type.
  std::string keyspace{};
  std::string name{};
  std::vector<std::string> fields{};
  std::uint32_t dimension = 0;  ///< of a vector
  bool lexical_uuid = false;    ///< a blob of 16 bytes that sorts as two signed numbers

  bool is_collection() const { return id >= TypeId::kList && id <= TypeId::kSet; }
  bool has_fields() const { return id >= TypeId::kUser; }
  bool is_scalar() const { return id < TypeId::kList; }
  bool forbids_nulls() const { return is_collection() || id == TypeId::kVector; }
  /// Whether each element or field is stored as a cell of its own.
  bool is_multi_cell() const { return !frozen && (is_collection() || id == TypeId::kUser); }
  bool is_text() const { return id == TypeId::kText || id == TypeId::kAscii; }
  /// Of tinyint, smallint, int, bigint and counter; 0 for other types.
  std::size_t integer_bytes() const;
  bool is_number() const;
  /// Whether it is, or contains, that type.
  bool Contains(TypeId part) const;
  /// nullopt: it has no such field.
  std::optional<std::size_t> FindField(std::string_view field) const;
  /// How many types it is made of.
  std::size_t Size() const;
  friend bool operator==(const Type&, const Type&) = default;
};

inline Type ListOf(Type element) { return {TypeId::kList, {std::move(element)}, true}; }
inline Type SetOf(Type element) { return {TypeId::kSet, {std::move(element)}, true}; }

struct ScalarName {
  std::string_view name;
  TypeId id;
  std::string_view class_name;
};
std::span<const ScalarName> ScalarNames();
/// `name` is in lower case.
std::optional<TypeId> FindScalar(std::string_view name);

/// As CQL writes it: "frozen<map<text, int>>".
std::string ToText(const Type& type);
/// The name of its class in Cassandra, with those of its parts.
std::string ClassOf(const Type& type);
/// The scalar type with this class name, with or without its package.
std::optional<Type> FindClass(std::string_view name);
/// Whether every value of `from` is a value of `to` with the same bytes.
bool IsAssignable(const Type& from, const Type& to);

/// In double quotes, if CQL needs them.
std::string QuoteName(std::string_view name);
/// In single quotes.
std::string QuoteText(std::string_view text);
/// Whether a lower-case word can be an identifier only in quotes.
bool IsReserved(std::string_view word);

}  // namespace coterie::cql
