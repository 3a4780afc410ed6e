#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cql/types/error.h"
#include "cql/types/type.h"

// Values are held in their serialized form of the native protocol.
namespace coterie::cql {

/// nullopt: null. An empty string is a value of most types, even of int.
using Value = std::optional<std::string>;
using Values = std::vector<Value>;

/// The lowest `bytes` bytes of `number`, big-endian.
std::string EncodeInteger(std::int64_t number, std::size_t bytes);
void AppendInteger(std::string& out, std::int64_t number, std::size_t bytes);
/// Of up to eight big-endian bytes, signed.
std::int64_t DecodeInteger(std::string_view bytes);
std::string EncodeDouble(double number);
std::string EncodeFloat(float number);
/// Of a float or a double, by its size.
double DecodeReal(std::string_view bytes);

struct CqlDuration {
  std::int64_t months = 0;
  std::int64_t days = 0;
  std::int64_t nanoseconds = 0;
};
std::string EncodeDuration(const CqlDuration& duration);
/// nullopt: it is malformed, out of range, or its parts differ in sign.
std::optional<CqlDuration> DecodeDuration(std::string_view bytes);

/// The elements of a list or set, the alternating keys and values of a map, or all fields of a
/// tuple or user-defined type. nullopt: `bytes` is malformed.
std::optional<Values> Split(const Type& type, std::string_view bytes);
/// The inverse, in the given order.
std::string Join(const Type& type, const Values& parts);
/// The type of the part at `index` in the result of Split.
const Type& PartType(const Type& type, std::size_t index);
/// As Join, with sets and maps sorted and without duplicates. The parts must be valid.
std::string JoinSorted(const Type& type, Values parts);

/// The same for parts from a client. Error kInvalid: a null in a collection, or a vector of another
/// size.
CqlResult<std::string> JoinChecked(const Type& type, Values parts);
/// Checks bytes from a client, and sorts the sets and maps in them.
CqlResult<std::string> Normalize(const Type& type, std::string bytes);

}  // namespace coterie::cql
