#include "runtime/trace_parent.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "base/text.h"
#include "base/user_text.h"

namespace coterie::runtime {
namespace {

constexpr std::size_t kHexDigitsOfId = 16;

std::optional<std::uint64_t> ParseLowerHex(std::string_view digits, std::size_t count) {
  if (digits.size() != count || digits.find_first_not_of("0123456789abcdef") != digits.npos) {
    return std::nullopt;
  }
  return text::ParseUnsigned(digits, 16);
}

std::optional<TraceParent> ParseTraceIds(std::string_view trace, std::string_view span,
                                         bool sampled) {
  if (trace.size() != 2 * kHexDigitsOfId) return std::nullopt;
  const auto high = ParseLowerHex(trace.substr(0, kHexDigitsOfId), kHexDigitsOfId);
  const auto low = ParseLowerHex(trace.substr(kHexDigitsOfId), kHexDigitsOfId);
  const auto parent = ParseLowerHex(span, kHexDigitsOfId);
  if (!high || !low || !parent || (*high | *low) == 0 || *parent == 0) return std::nullopt;
  return TraceParent{*high, *low, *parent, sampled};
}

std::optional<TraceParent> TraceParentInTags(std::string_view tags) {
  while (!tags.empty()) {
    std::string_view tag = user_text::Trimmed(text::Cut(tags, ','), " ");
    if (text::Cut(tag, '=') == kTraceParentName)
      return ParseTraceParent(user_text::Trimmed(tag, "'"));
  }
  return std::nullopt;
}

}  // namespace

std::optional<TraceParent> ParseTraceParent(std::string_view text) {
  constexpr std::size_t kLengthOfVersion0 = 55;
  constexpr std::uint64_t kInvalidVersion = 0xff;
  text = user_text::Trimmed(text, " \t");
  const std::size_t length = text.size();
  const auto version = ParseLowerHex(text::Cut(text, '-'), 2);
  const std::string_view trace = text::Cut(text, '-');
  const std::string_view span = text::Cut(text, '-');
  const auto flags = ParseLowerHex(text::Cut(text, '-'), 2);
  if (!version || !flags || *version == kInvalidVersion) return std::nullopt;
  // Later versions may add fields.
  if (*version == 0 && length != kLengthOfVersion0) return std::nullopt;
  return ParseTraceIds(trace, span, (*flags & 1U) != 0);
}

std::string FormatTraceParent(const TraceContext& trace) {
  return fmt::format("00-{:016x}{:016x}-{:016x}-01", trace.trace_high, trace.trace_low, trace.span);
}

std::optional<TraceParent> ParseXRayHeader(std::string_view text) {
  std::string trace;
  std::string_view span;
  std::string_view sampled;
  while (!text.empty()) {
    std::string_view value = user_text::Trimmed(text::Cut(text, ';'), " ");
    const std::string_view name = text::Cut(value, '=');
    if (name == "Root" && text::Cut(value, '-') == "1") {
      trace = text::Cut(value, '-');
      trace += value;
    } else if (name == "Parent") {
      span = value;
    } else if (name == "Sampled") {
      sampled = value;
    }
  }
  if (sampled != "0" && sampled != "1") return std::nullopt;
  return ParseTraceIds(trace, span, sampled == "1");
}

// Only the ends are searched, so the cost does not grow with the statement, and a string constant
// cannot pass for a comment.
std::optional<TraceParent> TraceParentInComment(std::string_view statement) {
  constexpr std::size_t kCommentBytesMax = 4096;
  statement = user_text::Trimmed(statement, " \t\r\n;");
  if (statement.ends_with("*/")) {
    std::string_view tail = statement.substr(0, statement.size() - 2);
    tail.remove_prefix(tail.size() - std::min(tail.size(), kCommentBytesMax));
    const std::size_t begin = tail.rfind("/*");
    const auto found =
        begin == tail.npos ? std::nullopt : TraceParentInTags(tail.substr(begin + 2));
    if (found) return found;
  }
  if (!statement.starts_with("/*")) return std::nullopt;
  const std::string_view head = statement.substr(2, kCommentBytesMax);
  const std::size_t end = head.find("*/");
  return end == head.npos ? std::nullopt : TraceParentInTags(head.substr(0, end));
}

}  // namespace coterie::runtime
