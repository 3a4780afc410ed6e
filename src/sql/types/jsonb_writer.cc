#include "sql/types/jsonb_writer.h"

#include <algorithm>
#include <span>
#include <utility>

namespace coterie::sql {

void JsonbWriter::Open(Json::Kind kind) {
  text_ += kind == Json::Kind::kObject ? '{' : '[';
  if (kind == Json::Kind::kObject) first_members_.push_back(members_.size());
}

void JsonbWriter::AddKey(std::string_view key) {
  const std::uint32_t begin = position();
  if (members_.size() > first_members_.back())
    members_.back().span.end = begin - static_cast<std::uint32_t>(kComma.size());
  AppendJsonString(key, text_);
  members_.push_back({.span = {.begin = begin, .end = 0},
                      .key_end = position(),
                      .key_bytes = static_cast<std::uint32_t>(key.size())});
  text_ += ": ";
}

void JsonbWriter::AddValue(const Json& value) {
  if (value.kind == Json::Kind::kString) {
    AppendJsonString(value.text, text_);
  } else {
    text_ += PrintJsonb(value);
  }
}

void JsonbWriter::Close(Json::Kind kind) {
  if (kind == Json::Kind::kObject) {
    members_.back().span.end = position();
    OrderMembers(first_members_.back());
    members_.resize(first_members_.back());
    first_members_.pop_back();
  }
  text_ += kind == Json::Kind::kObject ? '}' : ']';
}

int JsonbWriter::CompareKeys(const Member& a, const Member& b) const {
  if (a.key_bytes != b.key_bytes) return a.key_bytes < b.key_bytes ? -1 : 1;
  const auto quoted = [this](const Member& one) {
    return std::string_view(text_).substr(one.span.begin, one.key_end - one.span.begin);
  };
  const std::size_t unescaped_bytes = std::size_t{a.key_bytes} + 2;
  if (quoted(a).size() == unescaped_bytes && quoted(b).size() == unescaped_bytes)
    return quoted(a).compare(quoted(b));
  return ReadJsonString(quoted(a)).value_or("").compare(ReadJsonString(quoted(b)).value_or(""));
}

void JsonbWriter::OrderMembers(std::size_t first) {
  const std::span<Member> own = std::span(members_).subspan(first);
  const auto is_misplaced = [this](const Member& a, const Member& b) {
    return CompareKeys(a, b) >= 0;
  };
  if (std::ranges::adjacent_find(own, is_misplaced) == own.end()) return;
  const Span whole{.begin = own.front().span.begin, .end = own.back().span.end};
  std::ranges::sort(own, [this](const Member& a, const Member& b) {
    const int order = CompareKeys(a, b);
    return order != 0 ? order < 0 : a.span.begin < b.span.begin;
  });
  const auto begin = static_cast<std::uint32_t>(ordered_.size());
  for (std::size_t i = 0; i < own.size(); ++i) {
    const bool is_repeated = i + 1 < own.size() && CompareKeys(own[i], own[i + 1]) == 0;
    if (!is_repeated) ordered_.push_back(own[i].span);
  }
  reordered_.push_back(
      {.span = whole,
       .members = {.begin = begin, .end = static_cast<std::uint32_t>(ordered_.size())}});
}

// The recursion is no deeper than kJsonDepthMax.
void JsonbWriter::AppendInOrder(Span span, std::string& out) const {
  const auto begin_of = [](const Reordered& one) { return one.span.begin; };
  for (;;) {
    // A member's own object may begin where the member does.
    const auto next = std::ranges::upper_bound(reordered_, span.begin, {}, begin_of);
    if (next == reordered_.end() || next->span.begin >= span.end) break;
    out.append(text_, span.begin, next->span.begin - span.begin);
    for (std::uint32_t i = next->members.begin; i < next->members.end; ++i) {
      if (i > next->members.begin) out += kComma;
      AppendInOrder(ordered_[i], out);
    }
    span.begin = next->span.end;
  }
  out.append(text_, span.begin, span.end - span.begin);
}

std::string JsonbWriter::Finish() {
  if (reordered_.empty()) return std::move(text_);
  members_ = std::vector<Member>();
  std::ranges::sort(reordered_, {}, [](const Reordered& one) { return one.span.begin; });
  std::string out;
  out.reserve(text_.size());
  AppendInOrder({.begin = 0, .end = position()}, out);
  return out;
}

}  // namespace coterie::sql
