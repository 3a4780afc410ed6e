#include "model/redis/reply/reply.h"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <cmath>

#include "model/redis/reply/reply_limits.h"

namespace coterie::redis {
namespace {

/// "<type><number>\r\n".
void Header(std::string& out, char type, std::int64_t number) {
  char text[24];
  text[0] = type;
  char* end = std::to_chars(text + 1, text + sizeof text - 2, number).ptr;
  *end++ = '\r';
  *end++ = '\n';
  out.append(text, static_cast<std::size_t>(end - text));
}

/// Errors that clients know by a word of Redis's.
std::string_view WordOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kOverloaded:
    case ErrorCode::kQuota:  // as Redis says of maxmemory
      return "OOM";
    case ErrorCode::kNoLeader:
    case ErrorCode::kTooFewReplicas:
      return "CLUSTERDOWN";
    case ErrorCode::kContended:
    case ErrorCode::kStaleEpoch:
    case ErrorCode::kNotReplica:
    case ErrorCode::kWriteRate:
      return "TRYAGAIN";
    case ErrorCode::kNotAnInteger:
    case ErrorCode::kOverflow:
      return "ERR";
    default:
      return "COT";
  }
}

}  // namespace

void Reply::Simple(std::string_view text) {
  out_.push_back('+');
  out_.append(text);
  out_.append("\r\n");
}

void Reply::Error(std::string_view code_and_message) {
  out_.push_back('-');
  const std::size_t begin = out_.size();
  out_.append(code_and_message);
  for (std::size_t i = begin; i < out_.size(); ++i)
    if (out_[i] == '\r' || out_[i] == '\n') out_[i] = ' ';
  out_.append("\r\n");
}

void Reply::Error(const coterie::Error& error) {
  // The two that Redis has as well, word for word: clients compare them.
  if (error.code == ErrorCode::kNotAnInteger)
    return Error("ERR value is not an integer or out of range");
  if (error.code == ErrorCode::kOverflow) return Error("ERR increment or decrement would overflow");
  Error(fmt::format("{} {}", WordOf(error.code), Describe(error)));
}

void Reply::Integer(std::int64_t value) { Header(out_, ':', value); }

void Reply::Bulk(std::string_view bytes) {
  if (ExceedsReplyLimit(out_)) return;
  Header(out_, '$', static_cast<std::int64_t>(bytes.size()));
  // Otherwise the line end would move a long value to a buffer of twice the size.
  if (out_.size() + bytes.size() + 2 > out_.capacity())
    out_.reserve(out_.size() + bytes.size() + 2);
  out_.append(bytes);
  out_.append("\r\n");
}

void Reply::Double(double value) {
  const std::string text = FormatDouble(value);
  if (protocol_ < 3) return Bulk(text);
  out_.push_back(',');
  out_.append(text);
  out_.append("\r\n");
}

void Reply::Boolean(bool value) {
  if (protocol_ < 3) return Integer(value ? 1 : 0);
  out_.append(value ? "#t\r\n" : "#f\r\n");
}

void Reply::Null() { out_.append(protocol_ < 3 ? "$-1\r\n" : "_\r\n"); }
void Reply::NullArray() { out_.append(protocol_ < 3 ? "*-1\r\n" : "_\r\n"); }

void Reply::Array(std::size_t n) { Header(out_, '*', static_cast<std::int64_t>(n)); }
void Reply::Map(std::size_t n) {
  if (protocol_ < 3) return Array(2 * n);
  Header(out_, '%', static_cast<std::int64_t>(n));
}
void Reply::Set(std::size_t n) {
  if (protocol_ < 3) return Array(n);
  Header(out_, '~', static_cast<std::int64_t>(n));
}
void Reply::Push(std::size_t n) {
  if (protocol_ < 3) return Array(n);
  Header(out_, '>', static_cast<std::int64_t>(n));
}

void Reply::Verbatim(std::string_view text) {
  if (protocol_ < 3 || ExceedsReplyLimit(out_)) return Bulk(text);
  Header(out_, '=', static_cast<std::int64_t>(text.size() + 4));
  out_.append("txt:");
  out_.append(text);
  out_.append("\r\n");
}

Error ReplyTooLarge(Outcome outcome) {
  return {ErrorCode::kTooLarge, outcome,
          fmt::format("the reply is larger than {} bytes", kReplyBytesMax)};
}

Error PipelineTooLarge(Outcome outcome) {
  return {
      ErrorCode::kTooLarge, outcome,
      fmt::format("the replies to the pipeline are larger than {} bytes", kPipelineReplyBytesMax)};
}

Error WorkingSetTooLarge() {
  return {ErrorCode::kTooLarge, Outcome::kNotApplied,
          fmt::format("the command reads or computes more than {} bytes", kWorkingBytesMax)};
}

namespace {

/// The fewest digits that identify `value`, which is positive and finite, in Redis's notation.
std::string ShortestText(double value) {
  std::array<char, 32> buffer{};
  char* const end = std::to_chars(buffer.data(), buffer.data() + buffer.size(), value,
                                  std::chars_format::scientific)
                        .ptr;
  const std::string_view text(buffer.data(), end);
  const std::size_t mark = text.find('e');
  int magnitude = 0;
  std::from_chars(text.data() + mark + 2, end, magnitude);
  const bool fraction = text[mark + 1] == '-';
  std::string digits(text.substr(0, mark));
  std::erase(digits, '.');
  const int whole = (fraction ? -magnitude : magnitude) + 1;  // digits in front of the point
  const int decimals = static_cast<int>(digits.size()) - whole;
  if (decimals <= 0 && decimals >= -7)
    return digits.append(static_cast<std::size_t>(-decimals), '0');
  if (decimals > 0 && (decimals < 7 || magnitude < 4)) {
    if (whole > 0) return digits.insert(static_cast<std::size_t>(whole), ".");
    return "0." + std::string(static_cast<std::size_t>(-whole), '0') + digits;
  }
  return fmt::format("{}{}", text.substr(0, mark + 2), magnitude);
}

}  // namespace

std::string FormatDouble(double value) {
  if (std::isinf(value)) return value > 0 ? "inf" : "-inf";
  if (std::isnan(value)) return "nan";
  if (value == 0) return std::signbit(value) ? "-0" : "0";
  constexpr double kIntegerMax = 0x1p62;
  if (std::abs(value) <= kIntegerMax && value == std::trunc(value)) {
    return std::to_string(static_cast<std::int64_t>(value));
  }
  return (value < 0 ? "-" : "") + ShortestText(std::abs(value));
}

}  // namespace coterie::redis
