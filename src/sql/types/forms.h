#pragma once

#include <cstdint>

#include "sql/types/type.h"

namespace coterie::sql {

/// How a type's values are held, and by which rule they are ordered.
enum class Form : std::uint8_t {
  kBoolean,
  kInteger,
  kByte,  ///< "char": held signed, ordered as if it were not
  kReal,
  kText,        ///< by their bytes
  kPaddedText,  ///< bpchar: blanks at the end do not count
  kNumeric,
  kInterval,
  kTimetz,
  kJsonb,
  kArray,
  kRecord,
  kUnordered,  ///< held as text
  kCustom,     ///< held as a string that only its TypeMethods understand
};
/// An enum is kText, and a domain has the form of its base type.
Form FormOf(Oid type);

/// regclass, regtype, regconfig ...
bool IsRegType(Oid type);

/// Bytes of an integer's binary form.
int WidthOf(Oid integer_type);

/// Days and months as time: what two intervals are compared by, in microseconds.
__int128 SpanOf(const Interval& interval);

/// Texts without the blanks at their ends.
std::string_view WithoutBlanks(std::string_view text);

}  // namespace coterie::sql
