#include "verify/edn.h"

#include <fmt/format.h>
#include <algorithm>
#include <utility>

namespace coterie::verify {
namespace {

constexpr int kEdnDepthMax = 64;
constexpr std::size_t kEdnValuesMax = 100'000;
constexpr std::string_view kOpeners = "([{";
constexpr std::string_view kClosers = ")]}";

std::unexpected<Error> BadEdn(std::string why) {
  return Fail(ErrorCode::kInvalidArgument, std::move(why));
}

}  // namespace

const Edn& Edn::operator[](std::string_view keyword) const {
  static const Edn absent;
  for (std::size_t i = 0; kind == Kind::kMap && i < items.size(); i += 2) {
    if (items[i].text == keyword) return items[i + 1];
  }
  return absent;
}

EdnReader::EdnReader(std::string_view text) : rest_(text), counted_(text.begin()) {
  SkipSpace();
  if (!rest_.starts_with('[') && !rest_.starts_with('(')) return;
  closer_ = kClosers[kOpeners.find(rest_.front())];
  rest_.remove_prefix(1);
}

void EdnReader::SkipSpace() {
  for (;;) {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\r\n,"), rest_.size()));
    if (!rest_.starts_with(';')) return;
    rest_.remove_prefix(std::min(rest_.find('\n'), rest_.size()));
  }
}

Result<std::optional<Edn>> EdnReader::Next() {
  SkipSpace();
  line_ += std::count(std::exchange(counted_, rest_.begin()), rest_.begin(), '\n');
  if (closer_ != 0 && rest_.starts_with(closer_)) {
    closer_ = 0;
    rest_.remove_prefix(1);
    return Next();
  }
  if (rest_.empty() && closer_ == 0) return std::nullopt;
  values_ = 0;
  return Read(0);
}

Status EdnReader::ReadItems(Edn& collection, char closer, int depth) {
  for (SkipSpace(); !rest_.starts_with(closer); SkipSpace()) {
    COT_ASSIGN(collection.items.emplace_back(), Read(depth + 1));
  }
  rest_.remove_prefix(1);
  if (collection.kind == Edn::Kind::kMap && collection.items.size() % 2 != 0)
    return BadEdn("a map has a key without a value");
  return Ok();
}

Result<Edn> EdnReader::Read(int depth) {
  SkipSpace();
  if (rest_.empty()) return BadEdn("the file ends inside a value; it may be truncated");
  if (depth > kEdnDepthMax || ++values_ > kEdnValuesMax)
    return BadEdn("an entry has over 64 levels or 100,000 values");
  const char* const begin = rest_.begin();
  const bool set = rest_.starts_with("#{");
  rest_.remove_prefix(set ? 1 : 0);
  Edn value;
  if (const std::size_t bracket = kOpeners.find(rest_.front()); bracket != std::string_view::npos) {
    value.kind = rest_.front() == '{' && !set ? Edn::Kind::kMap : Edn::Kind::kSequence;
    rest_.remove_prefix(1);
    COT_TRY(ReadItems(value, kClosers[bracket], depth));
  } else if (rest_.front() == '"') {
    std::size_t end = 1;
    while (end < rest_.size() && rest_[end] != '"') end += rest_[end] == '\\' ? 2 : 1;
    if (end >= rest_.size()) return BadEdn("the file ends inside a string; it may be truncated");
    value.kind = Edn::Kind::kString;
    rest_.remove_prefix(end + 1);
  } else {
    if (kClosers.contains(rest_.front()) || rest_.starts_with("#_"))
      return BadEdn(fmt::format("'{}' is not expected here", rest_.front()));
    const bool tag = rest_.starts_with('#') && !rest_.starts_with("##");
    rest_.remove_prefix(std::min(
        rest_.find_first_of(" \t\r\n,;\"()[]{}", rest_.front() == '\\' ? 2 : 1), rest_.size()));
    if (tag) return Read(depth + 1);
  }
  value.text = {begin, rest_.begin()};
  return value;
}

}  // namespace coterie::verify
