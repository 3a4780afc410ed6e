#include "model/events/ids.h"

#include "base/coding.h"
#include "base/text.h"

namespace coterie::events {

std::optional<std::string> IdFromText(std::string_view text) {
  std::string digits(text);
  std::erase(digits, '-');
  return digits.size() == 2 * kIdBytes ? text::HexDecode(digits) : std::nullopt;
}

std::string TextOfId(std::string_view id) {
  std::string text = Hex(id);
  for (const std::size_t dash : {20u, 16u, 12u, 8u}) {
    if (text.size() >= dash) text.insert(dash, 1, '-');
  }
  return text;
}

std::string NewId(Random& random) {
  std::string id;
  PutBigEndian64(id, random.Next());
  PutBigEndian64(id, random.Next());
  id[6] = static_cast<char>((id[6] & 0x0f) | 0x40);  // version 4 [RFC 9562]
  id[8] = static_cast<char>((id[8] & 0x3f) | 0x80);
  return id;
}

}  // namespace coterie::events
