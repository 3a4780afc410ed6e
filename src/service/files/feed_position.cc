#include "service/files/feed_position.h"

#include <cstddef>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "base/text.h"
#include "model/files/rows.h"
#include "security/scram.h"
#include "security/seal.h"
#include "service/files/caller.h"
#include "service/files/feed_filter.h"
#include "service/files/service.h"

namespace coterie::files {
namespace {

/// Precedes the key in a position (service/feeds/position.h), and twice an encrypted one. After
/// that, it precedes FeedStart::delivered_below.
constexpr char kScanMark = '~';

security::Seal PositionCipher(const Caller& caller) {
  return security::Seal(security::Sign(caller.access.users().secret + "feed position", "key"));
}

/// The start of the row's bucket or, if the row is not an object's, of its table.
std::string WithoutObjectName(const std::string& row) {
  const std::string objects = RowKey(Table::kObjects);
  if (!row.starts_with(objects)) return row.substr(0, objects.size());
  const std::size_t end = row.find_first_of("/:");
  return end == std::string::npos ? row : row.substr(0, end + 1);
}

}  // namespace

void EncryptScanPositions(const Caller& caller, const FeedStart& start, feed::Page& page) {
  if (SeesAllEvents(caller) && start.delivered_below.empty()) return;
  const security::Seal cipher = PositionCipher(caller);
  const auto encrypt = [&cipher, &start](std::string& position) {
    const std::size_t mark = position.find(kScanMark);
    if (mark == std::string::npos) return;
    const std::string head = position.substr(0, mark + 1);
    const std::string key = text::HexDecode(position.substr(mark + 1)).value_or("");
    position = head + kScanMark + Hex(cipher.Close(key, head));
    if (!start.delivered_below.empty()) position += kScanMark + Hex(start.delivered_below);
  };
  encrypt(*page.mutable_from());
  encrypt(*page.mutable_next());
  for (feed::Change& change : *page.mutable_changes()) encrypt(*change.mutable_position());
}

Result<FeedStart> DecryptScanPosition(const Caller& caller, std::string position) {
  const std::size_t mark = position.find(kScanMark);
  if (mark == std::string::npos) return FeedStart{std::move(position)};
  const std::string head = position.substr(0, mark + 1);
  std::string rest = position.substr(mark + 1);
  if (!rest.starts_with(kScanMark)) {
    if (SeesAllEvents(caller)) return FeedStart{std::move(position)};
    // Version 11 gave out such positions. If a client could choose where in a bucket a page starts,
    // it could find a hidden name by bisection.
    const std::optional<std::string> row = text::HexDecode(rest);
    if (!row) return Fail(ErrorCode::kFeedPosition);
    return FeedStart{head + Hex(WithoutObjectName(*row)), *row};
  }
  std::optional<std::string> delivered_below = "";
  if (const std::size_t last = rest.rfind(kScanMark); last > 0) {
    delivered_below = text::HexDecode(rest.substr(last + 1));
    rest.resize(last);
  }
  const std::optional<std::string> key =
      PositionCipher(caller).Open(text::HexDecode(rest.substr(1)).value_or(""), head);
  if (!key || !delivered_below) return Fail(ErrorCode::kFeedPosition, "It cannot be decrypted.");
  return FeedStart{head + Hex(*key), std::move(*delivered_below)};
}

}  // namespace coterie::files
