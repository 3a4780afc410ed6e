#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "clock/dot.h"

// A map of last-writer-wins registers, as bytes. The join keeps the greater value of each field,
// compared as unsigned bytes, so a writer puts its timestamp at the front of the value. The join
// needs no other knowledge, which lets a storage engine perform it.
namespace coterie::crdt {

struct LwwField {
  std::uint32_t id = 0;
  std::string_view value;  ///< never empty
  clock::Dot dot;          ///< of the mutation that wrote it; breaks ties between equal values
};

/// Whether the join prefers `a` to `b`.
inline bool Supersedes(const LwwField& a, const LwwField& b) {
  const int order = a.value.compare(b.value);
  return order != 0 ? order > 0 : a.dot > b.dot;
}

/// Requires: `field.id` is greater than every ID in `map`.
void AppendField(std::string& map, const LwwField& field);

/// Iterates over the fields of a map in the order of their IDs. Total on any input.
class LwwReader {
 public:
  explicit LwwReader(std::string_view map) : rest_(map) {}
  /// False at the end, and where the map is malformed.
  bool Next(LwwField& field);
  bool malformed() const { return malformed_; }

 private:
  std::string_view rest_;
  std::uint64_t least_id_ = 0;
  bool malformed_ = false;
};

/// Replaces `joined`, which must not overlap the inputs. False: an input is malformed.
bool JoinLwwMaps(std::string_view a, std::string_view b, std::string& joined);

}  // namespace coterie::crdt
