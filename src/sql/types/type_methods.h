#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/byte_reader.h"
#include "sql/types/calls.h"

/// Defines the methods of the types that `of` lists by pg_type's names, with blanks between. It
/// stands at the start of a line in namespace `functions`, and facts.py enters those types and
/// their arrays into the tables:
///
///     COT_SQL_TYPE(kInetMethods, "inet cidr"){.from_text = ...};
#define COT_SQL_TYPE(name, of)   \
  extern const TypeMethods name; \
  constinit const TypeMethods name

namespace coterie::sql {

/// A type that is defined in files of its own (Form::kCustom). Its values are held as strings, in a
/// layout that it chooses. Rows store those bytes, and indexes the sort keys, so neither may ever
/// change. `type` is never a domain, and every `value` is one that `is_valid` accepts.
struct TypeMethods {
  /// `text` is valid UTF-8. Errors: 22P02, 42601 ...
  SqlResult<std::string> (*from_text)(Oid type, std::string_view text, const TextStyle& style);
  /// Null: the value is its text.
  std::string (*to_text)(Oid type, std::string_view value, const TextStyle& style) = nullptr;
  /// The wire's binary format; both null: it is the text. Errors: 22P03, 08P01.
  SqlResult<std::string> (*from_binary)(Oid type, std::string_view bytes,
                                        const TextStyle& style) = nullptr;
  std::string (*to_binary)(Oid type, std::string_view value) = nullptr;
  /// Whether the type's functions can safely read bytes that come from storage or from a peer. It
  /// runs for every value that is read. Null: they can read any.
  bool (*is_valid)(Oid type, std::string_view value) = nullptr;

  /// False: the type has no equality and no order, and needs none of the next four.
  bool ordered = true;
  /// Bytes whose order is that of the values, and which are the same for equal values. They need
  /// no terminator. Null: the value itself.
  std::string (*sort_key)(Oid type, std::string_view value) = nullptr;
  /// A value with that sort key; nullopt: there is none. `key` may be any bytes. Null: the key
  /// itself.
  std::optional<std::string> (*from_sort_key)(Oid type, std::string_view key) = nullptr;
  /// A faster way to the order of the sort keys. Null: those are compared.
  int (*compare)(Oid type, std::string_view a, std::string_view b) = nullptr;
  /// Whether equal values have equal bytes, so that from_sort_key gives back the very value. Null:
  /// they do.
  bool (*is_exact_in_key)(Oid type) = nullptr;

  /// The modifier for `name(written)`. Both null: the type takes none. Error: 22023.
  SqlResult<std::int32_t> (*read_modifier)(Oid type,
                                           std::span<const std::int32_t> written) = nullptr;
  /// Makes a value fit a modifier that is not -1. `on_request`: by an explicit cast.
  SqlResult<std::string> (*fit)(Oid type, std::string_view value, std::int32_t modifier,
                                bool on_request) = nullptr;

  /// What to_json gives. Null: its text as a JSON string.
  std::string (*to_json)(Oid type, std::string_view value) = nullptr;
};

/// Null: the type is not defined in this way, or is a domain.
const TypeMethods* MethodsOf(Oid type);
/// MethodsOf for the OIDs of the catalog's types (ranges/) and of extensions (extensions/).
const TypeMethods* MethodsOfCatalogType(Oid type);
const TypeMethods* MethodsOfExtensionType(Oid type);

// The methods with their defaults. Require: FormOf(type) is kCustom. It may be a domain.
SqlResult<Datum> FitCustomValue(Oid type, std::string value, std::int32_t modifier,
                                bool on_request);
bool IsValidCustomValue(Oid type, std::string_view value);
std::string SortKeyOf(Oid type, std::string_view value);
std::optional<std::string> CustomValueOfSortKey(Oid type, std::string_view key);
int CompareCustomValues(Oid type, std::string_view a, std::string_view b);

/// Reads a value in the wire's binary format.
class WireReader : public ByteReader {
 public:
  using ByteReader::ByteReader;

  std::int32_t Int4() { return static_cast<std::int32_t>(BigEndian(4)); }
  std::int64_t Int8() { return static_cast<std::int64_t>(BigEndian(8)); }
  /// Errors: 08P01, there were too few bytes; 22P03, some are left.
  SqlStatus Finish() const;
};

/// The binary forms of a type that is held as on the wire. Errors: as of WireReader::Finish.
SqlResult<std::string> FixedFromBinary(std::string_view bytes, std::size_t size);
std::string HeldBytes(Oid type, std::string_view value);

/// Appends the low `bytes` bytes of `value`, the most significant first.
void AppendBigEndian(std::uint64_t value, int bytes, std::string& out);

}  // namespace coterie::sql
