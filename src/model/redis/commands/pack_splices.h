#pragma once

#include <cstddef>
#include <string>
#include <string_view>

// The difference between two versions of a packed record.
namespace coterie::redis::ordered {

struct ByteChange {
  std::size_t offset = 0;
  std::size_t erased = 0;
  std::string_view inserted;
};
/// What is left of both without their common beginning and end.
ByteChange ChangeBetween(std::string_view old, std::string_view now);

/// The splices (kv::AppendSplice) that turn `old` into `now`, whatever bytes they have. If they are
/// key records with a pack, or chunks, the splices hold only the elements that differ.
std::string SplicesBetweenPacked(std::string_view record, std::string_view old,
                                 std::string_view now);

}  // namespace coterie::redis::ordered
