#pragma once

// The mutations of a flush as a sorted block (README.md, "Flushing blocks"). An entry's value is a
// byte of flags, the number and the writer as varints, those of `since`, `grant` and `departures`
// that are set, and the new value. It is part of the log's format.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace coterie::txn {

/// As Mutation, without older versions.
struct PackedMutation {
  bool removed = false;
  bool held = false;
  std::uint64_t number = 0;
  std::uint64_t writer = 0;
  std::uint64_t since = 0;
  std::string_view grant{};  ///< of the transaction's lock on the key; "": it has none
  std::string_view departures{};
  std::string_view value{};
};

void AppendPackedMutation(const PackedMutation& mutation, std::string& out);
/// The result points into `bytes`. nullopt: they are malformed.
std::optional<PackedMutation> ParsePackedMutation(std::string_view bytes);

}  // namespace coterie::txn
