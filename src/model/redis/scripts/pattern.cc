#include "model/redis/scripts/pattern.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "model/redis/scripts/machine.h"

namespace coterie::redis::scripts {
namespace {

using namespace std::string_view_literals;

std::bitset<256> ByteRange(char first, char last) {
  const auto all = ~std::bitset<256>();
  return all << static_cast<unsigned char>(first) & all >> (255 - static_cast<unsigned char>(last));
}

/// The bytes that '%' followed by `name` stands for, in the C locale.
const std::bitset<256>& EscapedBytes(char name) {
  static const auto kSets = [] {
    // Each class as the first and last byte of its ranges.
    constexpr std::pair<unsigned char, std::string_view> kClasses[] = {
        {'a', "AZaz"},  {'c', "\0\x1f\x7f\x7f"sv}, {'d', "09"},
        {'l', "az"},    {'s', "\t\r  "},           {'p', "!/:@[`{~"},
        {'u', "AZ"},    {'w', "09AZaz"},           {'x', "09AFaf"},
        {'z', "\0\0"sv}};
    std::array<std::bitset<256>, 256> sets;
    for (std::size_t byte = 0; byte < sets.size(); ++byte) sets[byte].set(byte);
    for (const auto& [letter, ranges] : kClasses) {
      sets[letter].reset();
      for (std::size_t i = 0; i < ranges.size(); i += 2) {
        sets[letter] |= ByteRange(ranges[i], ranges[i + 1]);
      }
      sets[letter ^ 0x20u] = ~sets[letter];  // the capital letter is the complement
    }
    return sets;
  }();
  return kSets[static_cast<unsigned char>(name)];
}

}  // namespace

Pattern::Pattern(lua_State* lua, std::string_view subject, std::string_view source, Caret caret)
    : lua_(lua),
      subject_(subject),
      source_(source),
      anchored_(caret == Caret::kAnchor && Consume("^")) {
  items_.reserve(std::min<std::size_t>(source_.size(), 16));
}

bool Pattern::Consume(std::string_view prefix) {
  if (!source_.starts_with(prefix)) return false;
  source_.remove_prefix(prefix.size());
  return true;
}

Pattern::Item Pattern::CompileItem() {
  constexpr std::size_t kStepsOfItem = 16;  // so that the step limit also bounds items_
  Charge(kStepsOfItem);
  if (source_ == "$" && Consume("$")) return {.op = Op::kSubjectEnd};
  if (source_[0] == '(' || source_[0] == ')') return CompileParenthesis();
  if (source_[0] == '%' && source_.size() > 1 && "bf0123456789"sv.contains(source_[1])) {
    return CompileSpecialEscape();
  }
  Item item{.set = CompileSet()};
  if (Consume("-")) {
    item.op = Op::kLazy;
  } else if (!source_.empty() && "*+?"sv.contains(source_[0])) {
    item.least = source_[0] == '+' ? 1 : 0;
    item.most = source_[0] == '?' ? 1 : UINT32_MAX;
    source_.remove_prefix(1);
  }
  return item;
}

// A pattern has no alternatives, so every match passes the same groups in the same order: they are
// numbered here, and backtracking never has to restore one.
Pattern::Item Pattern::CompileParenthesis() {
  if (Consume(")")) {
    if (unclosed_ == 0) luaL_error(lua_, "invalid pattern capture");
    const auto innermost = static_cast<std::uint8_t>(std::bit_width(unclosed_) - 1);
    unclosed_ ^= 1u << innermost;
    return {.op = Op::kGroupEnd, .group = innermost};
  }
  if (groups_ == kGroupsMax) luaL_error(lua_, "too many captures");
  source_.remove_prefix(1);
  (Consume(")") ? positional_ : unclosed_) |= 1u << groups_;
  return {.op = Op::kGroupBegin, .group = static_cast<std::uint8_t>(groups_++)};
}

Pattern::Item Pattern::CompileSpecialEscape() {
  if (Consume("%f")) {
    if (!source_.starts_with('[')) luaL_error(lua_, "missing '[' after '%%f' in pattern");
    return {.op = Op::kFrontier, .set = CompileSet()};
  }
  if (Consume("%b")) {
    if (source_.size() < 2) luaL_error(lua_, "unbalanced pattern");
    const Item item{.op = Op::kBalanced, .open = source_[0], .close = source_[1]};
    source_.remove_prefix(2);
    return item;
  }
  const int group = source_[1] - '1';
  source_.remove_prefix(2);
  const bool closed = group >= 0 && group < groups_ && (unclosed_ >> group & 1) == 0;
  if (!closed) luaL_error(lua_, "invalid capture index");
  // A position has no text to repeat; an empty set matches nothing.
  if ((positional_ >> group & 1) != 0) return {};
  return {.op = Op::kBackReference, .group = static_cast<std::uint8_t>(group)};
}

Pattern::ByteSet Pattern::CompileSet() {
  if (Consume(".")) return ~ByteSet();
  if (!Consume("[")) {
    const bool escaped = Consume("%");
    if (source_.empty()) luaL_error(lua_, "malformed pattern (ends with '%%')");
    const char byte = source_[0];
    source_.remove_prefix(1);
    return escaped ? EscapedBytes(byte) : ByteSet().set(static_cast<unsigned char>(byte));
  }
  const bool negated = Consume("^");
  // The set ends at the first unescaped ']' that is not its first member.
  std::size_t close = 0;
  while (close < source_.size() && (close == 0 || source_[close] != ']')) {
    close += source_[close] == '%' ? 2 : 1;
    Charge(1);
  }
  if (close >= source_.size()) luaL_error(lua_, "malformed pattern (missing ']')");
  ByteSet set;
  for (std::size_t i = 0; i < close;) {
    const bool escaped = source_[i] == '%';
    const bool range = !escaped && i + 2 < close && source_[i + 1] == '-';
    set |=
        escaped ? EscapedBytes(source_[i + 1]) : ByteRange(source_[i], source_[range ? i + 2 : i]);
    i += escaped ? 2 : range ? 3 : 1;
  }
  source_.remove_prefix(close + 1);
  return negated ? ~set : set;
}

std::optional<Pattern::Span> Pattern::Search(std::size_t from) {
  for (std::size_t begin = from; begin <= subject_.size(); ++begin) {
    if (const auto end = MatchAt(begin)) return match_ = {begin, *end};
    if (anchored_) break;
  }
  return std::nullopt;
}

std::optional<std::size_t> Pattern::MatchAt(std::size_t at) {
  depth_ = 0;
  for (std::size_t index = 0;; ++index) {
    if (index == items_.size()) {
      if (source_.empty()) return at;
      items_.push_back(CompileItem());
    }
    Charge(1);
    if (!Advance(index, at) && !Backtrack(index, at)) return std::nullopt;
  }
}

bool Pattern::Advance(std::size_t index, std::size_t& at) {
  const Item& item = items_[index];
  switch (item.op) {
    case Op::kGreedy: {
      const std::size_t begin = at, shortest = at + item.least;
      const std::size_t longest = std::min(subject_.size(), at + item.most);
      while (at < longest && InSet(item, at)) ++at;
      if (at <= shortest) return at == shortest;
      Charge(at - begin);
      Remember({index, at, shortest});
      return true;
    }
    case Op::kLazy:
      Remember({index, at, subject_.size()});
      return true;
    case Op::kGroupBegin:
      spans_[item.group].begin = at;
      return true;
    case Op::kGroupEnd:
      spans_[item.group].end = at;
      return true;
    case Op::kBackReference: {
      constexpr std::size_t kBytesOfCompareStep = 64;
      const auto [begin, end] = spans_[item.group];
      Charge((end - begin) / kBytesOfCompareStep);
      const bool same = subject_.substr(at).starts_with(subject_.substr(begin, end - begin));
      at += end - begin;
      return same;
    }
    case Op::kBalanced:
      return SkipBalanced(item, at);
    case Op::kFrontier:
      return InSet(item, at) && !InSet(item, at - 1);
    case Op::kSubjectEnd:
      return at == subject_.size();
  }
  return false;
}

bool Pattern::Backtrack(std::size_t& index, std::size_t& at) {
  for (; depth_ > 0; --depth_) {
    Choice& choice = choices_[depth_ - 1];
    const Item& item = items_[choice.item];
    const bool grows = item.op == Op::kLazy;
    if (choice.end == choice.limit || (grows && !InSet(item, choice.end))) continue;
    index = choice.item;
    at = grows ? ++choice.end : --choice.end;
    return true;
  }
  return false;
}

void Pattern::Remember(Choice choice) {
  if (depth_ == kChoicesMax) luaL_error(lua_, "pattern too complex");
  choices_[depth_++] = choice;
}

bool Pattern::SkipBalanced(const Item& item, std::size_t& at) {
  if (!subject_.substr(at).starts_with(item.open)) return false;
  std::size_t unclosed = 1;
  for (++at; at < subject_.size() && unclosed > 0; ++at) {
    Charge(1);
    const char byte = subject_[at];
    unclosed = byte == item.close ? unclosed - 1 : unclosed + (byte == item.open ? 1 : 0);
  }
  return unclosed == 0;
}

bool Pattern::InSet(const Item& item, std::size_t at) const {
  return item.set[at < subject_.size() ? static_cast<unsigned char>(subject_[at]) : 0];
}

void Pattern::Charge(std::size_t steps) {
  constexpr std::size_t kBatch = 1024;  // Take reads the clock
  uncharged_ += steps;
  if (uncharged_ >= kBatch) Take(lua_, std::exchange(uncharged_, 0));
}

void Pattern::PushCapture(int index) const {
  if (index >= std::max(groups_, 1)) luaL_error(lua_, "invalid capture index");
  if ((unclosed_ >> index & 1) != 0) luaL_error(lua_, "unfinished capture");
  const auto [begin, end] = groups_ == 0 ? match_ : spans_[static_cast<std::size_t>(index)];
  if ((positional_ >> index & 1) != 0) {
    lua_pushinteger(lua_, static_cast<lua_Integer>(begin + 1));
  } else {
    PushText(lua_, subject_.substr(begin, end - begin));
  }
}

int Pattern::PushCaptures(int count) const {
  luaL_checkstack(lua_, count, "too many captures");
  for (int index = 0; index < count; ++index) PushCapture(index);
  return count;
}

}  // namespace coterie::redis::scripts
