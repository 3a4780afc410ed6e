#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "model/redis/types/hyperloglog.h"

// HyperLogLogs as Redis keeps them in strings: "HYLL", the encoding, a count that may be out of
// date, and 2^14 registers, at first as runs of equal ones, later 6 bits each.
namespace coterie::redis::hll {

enum class Encoding : std::uint8_t { kDense = 0, kSparse = 1 };

/// Of no elements.
std::string Empty();
/// Whether the string may be one: its head and, if dense, its size are right.
bool IsOne(std::string_view bytes);
/// Requires, as all below do: IsOne.
Encoding EncodingOf(std::string_view bytes);

enum class Change : std::uint8_t { kNone, kDone, kCorrupt };
/// Adds an element, as the same bytes that Redis would have then.
Change Add(std::string& bytes, std::string_view element);
/// Raises a register.
Change Raise(std::string& bytes, std::size_t index, std::uint8_t rank);
/// kNone: it is dense.
Change MakeDense(std::string& bytes);
/// The count in its head is out of date.
void Outdate(std::string& bytes);
/// nullopt: it is.
std::optional<std::uint64_t> KeptCount(std::string_view bytes);

/// Raises `ranks` to those of `bytes`. False: corrupt.
bool Join(HllRanks& ranks, std::string_view bytes);
/// Its runs as PFDEBUG DECODE tells them. Requires: sparse.
std::string Describe(std::string_view bytes);

}  // namespace coterie::redis::hll
