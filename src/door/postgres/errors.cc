#include "door/postgres/errors.h"

#include <fmt/format.h>

#include <cstddef>

#include "base/utf8.h"
#include "door/postgres/messages.h"
#include "sql/types/encodings/encoding.h"

namespace coterie::door::postgres {
namespace {

std::string_view StateOf(const Error& error) {
  if (error.outcome == Outcome::kUnknown) return "40003";  // statement_completion_unknown
  switch (error.code) {
    case ErrorCode::kContended:
    case ErrorCode::kStaleEpoch:
    case ErrorCode::kLeaderChanged:
    case ErrorCode::kProposalDropped:
      return "40001";  // serialization_failure
    case ErrorCode::kNoLeader:
    case ErrorCode::kNotLeader:
    case ErrorCode::kNotReplica:
    case ErrorCode::kTooFewReplicas:
      return "57P03";  // cannot_connect_now
    case ErrorCode::kStopped:
    case ErrorCode::kRemovedNode:
      return "57P01";  // admin_shutdown
    case ErrorCode::kTimedOut:
    case ErrorCode::kCancelled:
      return "57014";  // query_canceled
    case ErrorCode::kTooManyClients:
      return "53300";  // too_many_connections
    case ErrorCode::kDiskFull:
      return "53100";  // disk_full
    case ErrorCode::kNoMemory:
      return "53200";  // out_of_memory
    case ErrorCode::kOverloaded:
    case ErrorCode::kNoDescriptors:
    case ErrorCode::kNoThreads:
      return "53000";  // insufficient_resources
    case ErrorCode::kTooLarge:
    case ErrorCode::kTooManyOperations:
      return "54000";  // program_limit_exceeded
    case ErrorCode::kPermissionDenied:
      return "42501";  // insufficient_privilege
    case ErrorCode::kNeedsTls:
    case ErrorCode::kUntrusted:
      return "28000";  // invalid_authorization_specification
    case ErrorCode::kNoKeyspace:
      return "3D000";  // invalid_catalog_name
    case ErrorCode::kUnimplemented:
      return "0A000";  // feature_not_supported
    case ErrorCode::kInvalidArgument:
      return "22023";  // invalid_parameter_value
    case ErrorCode::kMalformed:
      return "08P01";  // protocol_violation
    case ErrorCode::kConnectFailed:
    case ErrorCode::kConnectionClosed:
      return "08006";  // connection_failure
    case ErrorCode::kIo:
    case ErrorCode::kSyncFailed:
      return "58030";  // io_error
    case ErrorCode::kCorruptLog:
    case ErrorCode::kCorruptState:
      return "XX001";  // data_corrupted
    default:
      return "XX000";  // internal_error
  }
}

void AppendFields(std::string& out, char type, std::string_view severity,
                  const sql::SqlError& error, std::string_view where,
                  const sql::Encoding* encoding) {
  MessageWriter message(out, type);
  const auto field = [&](char code, std::string_view value) {
    if (value.empty() && code != 'M') return;  // clients rely on a message
    message.Byte(code);
    encoding == nullptr ? message.Text(value) : message.Text(encoding->EncodeLossy(value));
  };
  field('S', severity);
  field('V', severity);
  field('C', error.state);
  field('M', error.message);
  field('D', error.detail);
  field('H', error.hint);
  if (error.position > 0) field(error.query().empty() ? 'P' : 'p', std::to_string(error.position));
  field('q', error.query());
  const bool both = !error.context().empty() && !where.empty();
  field('W', fmt::format("{}{}{}", error.context(), both ? "\n" : "", where));
  field('s', error.schema);
  field('t', error.table);
  field('c', error.column);
  field('d', error.datatype);
  field('n', error.constraint);
  // By this, and not by a code, JDBC's driver knows that it may prepare the statement anew.
  if (error.message == "cached plan must not change result type") {
    field('F', "plancache.c");
    field('L', "1");
    field('R', "RevalidateCachedQuery");
  }
  // postgres.js does the same after a column has changed its type.
  if (error.state == "42804" && error.message.contains("but expression is of type"))
    field('R', "transformAssignedExpr");
  message.Byte('\0');
}

/// How long the character is that begins so, if it is one.
std::size_t LengthAfter(char first) {
  const auto lead = static_cast<unsigned char>(first);
  if ((lead & 0xe0) == 0xc0) return 2;
  if ((lead & 0xf0) == 0xe0) return 3;
  return (lead & 0xf8) == 0xf0 ? 4 : 1;
}

/// Where the first character is that is none. Requires: there is one.
std::size_t FirstBad(std::string_view text) {
  constexpr std::size_t kBlock = 4096;
  std::size_t good = 0;
  while (good + kBlock < text.size()) {  // as fast as the check was
    std::size_t end = good + kBlock;
    while (end > good && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;
    if (end == good || !utf8::IsValid(text.substr(good, end - good))) break;
    good = end;
  }
  while (utf8::IsValid(text.substr(good, LengthAfter(text[good])))) good += LengthAfter(text[good]);
  return good;
}

}  // namespace

sql::SqlError ToSqlError(const Error& error) {
  const ErrorInfo& info = InfoOf(error.code);
  std::string message(info.cause);
  if (message.ends_with('.')) message.pop_back();
  return {.state = StateOf(error),
          .message = fmt::format("{} ({})", message, CodeText(error.code)),
          .detail = error.message,
          .hint = std::string(info.hint)};
}

sql::SqlStatus CheckText(std::string_view text) {
  std::size_t bad = text.find('\0');
  if (bad == text.npos && utf8::IsValid(text)) return {};
  if (bad == text.npos) bad = FirstBad(text);
  std::string bytes;
  for (const char c : text.substr(bad, LengthAfter(text[bad]))) {
    bytes += fmt::format(" 0x{:02x}", static_cast<unsigned char>(c));
  }
  return sql::Refuse("22021", fmt::format("invalid byte sequence for encoding \"UTF8\":{}", bytes));
}

void AppendError(std::string& out, std::string_view severity, const sql::SqlError& error,
                 std::string_view where, const sql::Encoding* encoding) {
  AppendFields(out, 'E', severity, error, where, encoding);
}

void AppendNotice(std::string& out, std::string_view severity, const sql::SqlError& what,
                  const sql::Encoding* encoding) {
  AppendFields(out, 'N', severity, what, {}, encoding);
}

}  // namespace coterie::door::postgres
