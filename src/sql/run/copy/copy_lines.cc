#include "sql/run/copy/copy_lines.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace coterie::sql {
namespace {

std::unexpected<SqlError> BadCopyLine(std::string message, std::string hint = {}) {
  SqlError error{.state = "22P04", .message = std::move(message)};
  error.hint = std::move(hint);
  return std::unexpected(std::move(error));
}

std::unexpected<SqlError> OtherNewline() {
  return BadCopyLine("end-of-copy marker does not match previous newline style");
}

}  // namespace

CopyLines::CopyLines(const CopyOrder& order, bool is_object)
    : csv_(order.format == CopyOrder::Format::kCsv),
      is_object_(is_object),
      quote_(order.quote),
      escape_(order.escape == order.quote ? '\0' : order.escape) {}

std::string_view CopyLines::Take(std::size_t end, std::size_t next) {
  const std::string_view line = std::string_view(data_).substr(begin_, end - begin_);
  begin_ = at_ = next;
  in_quotes_ = escaped_ = false;
  return line;
}

SqlResult<std::optional<std::string_view>> CopyLines::Next() {
  if (begin_ > 0 && begin_ * 2 >= data_.size()) {
    data_.erase(0, begin_);
    at_ -= begin_;
    begin_ = 0;
  }
  while (!over_ && at_ < data_.size()) {
    // Nearly all bytes are ordinary, and Look costs far more than this test.
    const auto is_special = [quote = csv_ ? quote_ : '\n', escape = csv_ ? escape_ : '\n'](char c) {
      return c == '\\' || c == '\r' || c == '\n' || c == quote || c == escape;
    };
    const std::string_view rest = std::string_view(data_).substr(at_);
    if (const auto plain = std::ranges::find_if(rest, is_special) - rest.begin(); plain > 0) {
      at_ += static_cast<std::size_t>(plain);
      escaped_ = false;
      continue;
    }
    const auto found = Look();
    if (!found) return std::unexpected(found.error());
    switch (*found) {
      case Found::kNothing:
        ++at_;
        break;
      case Found::kMore:
        return std::nullopt;
      case Found::kLine:
        return Take(at_, at_ + newline_bytes_);
      case Found::kEnd: {
        over_ = true;
        const std::string_view line = Take(at_, at_ + 2);
        if (!line.empty()) return line;
      }
    }
  }
  if (over_ && is_object_ && data_.find_first_not_of("\r\n", begin_) != std::string::npos)
    return BadCopyLine("data after the end-of-copy marker");
  if (over_) begin_ = at_ = data_.size();
  if (!ended_ || begin_ == data_.size()) return std::nullopt;
  return Take(data_.size(), data_.size());
}

void CopyLines::Quote(char c) {
  if (in_quotes_ && c == escape_ && escape_ != '\0') escaped_ = !escaped_;
  if (c == quote_ && !escaped_) in_quotes_ = !in_quotes_;
  if (c != escape_) escaped_ = false;
}

SqlResult<CopyLines::Found> CopyLines::Look() {
  const char c = data_[at_];
  if (csv_) {
    // The end mark of CSV stands at the beginning of a line.
    if (c == '\\' && at_ == begin_ && !is_object_) {
      auto found = LookAtBackslash();
      if (!found || *found != Found::kNothing) return found;
    }
    Quote(c);
    if (in_quotes_) return Found::kNothing;
  } else if (c == '\\') {
    return LookAtBackslash();
  }
  if (c == '\r') return LookAtReturn();
  if (c != '\n') return Found::kNothing;
  if (newline_ == Newline::kCr || newline_ == Newline::kCrLf) return Stray("newline", "\\n");
  newline_ = Newline::kLf;
  newline_bytes_ = 1;
  return Found::kLine;
}

SqlResult<CopyLines::Found> CopyLines::LookAtReturn() {
  if (newline_ == Newline::kLf) return Stray("carriage return", "\\r");
  if (newline_ != Newline::kCr) {
    if (!Has(1) && !ended_) return Found::kMore;
    if (Has(1) && data_[at_ + 1] == '\n') {
      newline_ = Newline::kCrLf;
      newline_bytes_ = 2;
      return Found::kLine;
    }
    if (newline_ == Newline::kCrLf) return Stray("carriage return", "\\r");
    newline_ = Newline::kCr;
  }
  newline_bytes_ = 1;
  return Found::kLine;
}

SqlResult<CopyLines::Found> CopyLines::LookAtBackslash() {
  if (!Has(1)) return ended_ ? Found::kNothing : Found::kMore;
  if (data_[at_ + 1] != '.') {
    if (!csv_) ++at_;  // whatever stands behind a backslash means nothing here
    return Found::kNothing;
  }
  const bool pair = newline_ == Newline::kCrLf;
  const std::size_t last_at = pair ? 3 : 2;
  if (!Has(last_at) && !ended_) return Found::kMore;
  const char first = Has(2) ? data_[at_ + 2] : '\0';
  const char last = Has(last_at) ? data_[at_ + last_at] : '\0';
  if (pair && first != '\r') {
    if (csv_) return Found::kNothing;
    return first == '\n' ? OtherNewline() : BadCopyLine("end-of-copy marker corrupt");
  }
  if (last != '\r' && last != '\n') {
    if (csv_) return Found::kNothing;
    return BadCopyLine("end-of-copy marker corrupt");
  }
  if (newline_ != Newline::kUnknown && (newline_ == Newline::kCr) != (last == '\r')) {
    return OtherNewline();
  }
  return Found::kEnd;
}

std::unexpected<SqlError> CopyLines::Stray(std::string_view what, std::string_view escape) const {
  if (csv_) {
    return BadCopyLine(fmt::format("unquoted {} found in data", what),
                       fmt::format("Use quoted CSV field to represent {}.", what));
  }
  return BadCopyLine(fmt::format("literal {} found in data", what),
                     fmt::format("Use \"{}\" to represent {}.", escape, what));
}

}  // namespace coterie::sql
