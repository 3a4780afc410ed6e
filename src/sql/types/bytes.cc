#include "sql/types/bytes.h"

#include <openssl/evp.h>

#include <algorithm>
#include <bit>
#include <bitset>

#include "base/base64.h"
#include "base/coding.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"
#include "sql/types/value_size.h"

namespace coterie::sql::functions {
namespace {

std::string Digest(std::string_view bytes, const EVP_MD* how) {
  std::string out(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  EVP_Digest(bytes.data(), bytes.size(), reinterpret_cast<unsigned char*>(out.data()), &size, how,
             nullptr);
  out.resize(size);
  return out;
}

/// In lines of 76, as MIME has it.
std::string ToMimeBase64(std::string_view bytes) {
  constexpr std::size_t kLineBytes = 57;
  std::string out;
  for (; bytes.size() >= kLineBytes; bytes.remove_prefix(kLineBytes))
    out.append(ToBase64(bytes.substr(0, kLineBytes))).push_back('\n');
  out += ToBase64(bytes);
  return out;
}

SqlResult<std::string> FromMimeBase64(std::string_view text) {
  std::string digits;
  std::size_t padding = 0;
  for (const char& c : text) {
    if (std::string_view(" \t\n\r").contains(c)) continue;
    if (c == '=') {
      if (digits.size() % 4 < 2) {
        return Refuse(state::kBadParameter, "unexpected \"=\" while decoding base64 sequence");
      }
      ++padding;
    } else if (padding == 0 && kBase64Digits.contains(c)) {
      digits += c;
    } else {
      return Refuse(state::kBadParameter,
                    fmt::format("invalid symbol \"{}\" found while decoding base64 sequence",
                                FirstCharacterOf({&c, text.data() + text.size()})));
    }
  }
  if ((digits.size() + padding) % 4 == 0) {
    // PostgreSQL ignores the unused bits of the last digit, which FromBase64 refuses before '='.
    const std::size_t size = digits.size() * 3 / 4;
    digits.append(padding, 'A');
    std::string bytes = *FromBase64(digits);
    bytes.resize(size);
    return bytes;
  }
  auto error = Refuse(state::kBadParameter, "invalid base64 end sequence");
  error.error().hint = "Input data is missing padding, is truncated, or is otherwise corrupted.";
  return error;
}

/// Only what would not stand in a text is escaped.
std::string ToEscaped(std::string_view bytes) {
  std::string out;
  for (const char c : bytes) {
    if (c == 0 || (c & 0x80) != 0) {
      out += fmt::format("\\{:03o}", static_cast<std::uint8_t>(c));
    } else {
      if (c == '\\') out += c;
      out += c;
    }
  }
  return out;
}

std::unexpected<SqlError> NoEncoding(std::string_view name) {
  return Refuse(state::kBadParameter, fmt::format("unrecognized encoding: \"{}\"", name));
}

/// Error: 2202E.
SqlStatus CheckIndex(std::int64_t index, std::int64_t size) {
  if (index >= 0 && index < size) return {};
  return Refuse(state::kSubscript,
                fmt::format("index {} out of valid range, 0..{}", index, size - 1));
}

SqlResult<Datum> Part(std::string_view bytes, std::int64_t from, std::int64_t end) {
  from = std::max<std::int64_t>(from, 1);
  if (end <= from || from > std::ssize(bytes)) return Datum(std::string());
  return Datum::Text(
      bytes.substr(static_cast<std::size_t>(from - 1), static_cast<std::size_t>(end - from)));
}

Datum TrimmedBytes(std::string_view bytes, std::string_view set, bool left, bool right) {
  std::bitset<256> members;
  for (const char byte : set) members.set(static_cast<std::uint8_t>(byte));
  const auto is_member = [&](char byte) { return members.test(static_cast<std::uint8_t>(byte)); };
  while (left && !bytes.empty() && is_member(bytes.front())) bytes.remove_prefix(1);
  while (right && !bytes.empty() && is_member(bytes.back())) bytes.remove_suffix(1);
  return Datum::Text(bytes);
}

}  // namespace

COT_SQL(Md5, "md5_text md5_bytea") { return Datum(Hex(Digest(a[0].text(), EVP_md5()))); }
COT_SQL(Sha224, "sha224_bytea") { return Datum(Digest(a[0].text(), EVP_sha224())); }
COT_SQL(Sha256, "sha256_bytea") { return Datum(Digest(a[0].text(), EVP_sha256())); }
COT_SQL(Sha384, "sha384_bytea") { return Datum(Digest(a[0].text(), EVP_sha384())); }
COT_SQL(Sha512, "sha512_bytea") { return Datum(Digest(a[0].text(), EVP_sha512())); }

COT_SQL(Encode, "binary_encode") {
  const std::string how = ToLower(a[1].text());
  if (how == "hex") return CheckedResult(Hex(a[0].text()), context);
  if (how == "base64") return CheckedResult(ToMimeBase64(a[0].text()), context);
  if (how == "escape") return CheckedResult(ToEscaped(a[0].text()), context);
  return NoEncoding(a[1].text());
}
COT_SQL(Decode, "binary_decode") {
  const std::string how = ToLower(a[1].text());
  const auto datum = [](std::string bytes) { return Datum(std::move(bytes)); };
  if (how == "hex") return Then(FromHex(a[0].text()), datum);
  if (how == "base64") return Then(FromMimeBase64(a[0].text()), datum);
  if (how != "escape") return NoEncoding(a[1].text());
  const std::string& text = a[0].text();
  return text.starts_with("\\x") ? Refuse(state::kBadText, "invalid input syntax for type bytea")
                                 : Then(BytesFromText(text), datum);
}

COT_SQL(PartOfBytes, "bytea_substr bytea_substr_no_len") {
  const std::int64_t from = a[1].integer();
  if (a.size() < 3) return Part(a[0].text(), from, INT64_MAX / 2);
  if (a[2].integer() < 0) {
    return Refuse(state::kSubstring, "negative substring length not allowed");
  }
  return Part(a[0].text(), from, from + a[2].integer());
}
COT_SQL(PositionOfBytes, "byteapos") {
  const std::size_t at = FindText(a[0].text(), a[1].text());
  return Integer(at == std::string::npos ? 0 : static_cast<std::int64_t>(at) + 1);
}
COT_SQL(TrimBytes, "byteatrim") { return TrimmedBytes(a[0].text(), a[1].text(), true, true); }
COT_SQL(TrimBytesLeft, "bytealtrim") { return TrimmedBytes(a[0].text(), a[1].text(), true, false); }
COT_SQL(TrimBytesRight, "byteartrim") {
  return TrimmedBytes(a[0].text(), a[1].text(), false, true);
}
COT_SQL(ByteAt, "byteaGetByte") {
  const std::string& bytes = a[0].text();
  if (auto checked = CheckIndex(a[1].integer(), std::ssize(bytes)); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  return Integer(static_cast<std::uint8_t>(bytes[static_cast<std::size_t>(a[1].integer())]));
}
COT_SQL(WithByteAt, "byteaSetByte") {
  std::string bytes = a[0].text();
  if (auto checked = CheckIndex(a[1].integer(), std::ssize(bytes)); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  bytes[static_cast<std::size_t>(a[1].integer())] = static_cast<char>(a[2].integer());
  return Datum(std::move(bytes));
}
COT_SQL(BitAt, "byteaGetBit") {
  const std::string& bytes = a[0].text();
  if (auto checked = CheckIndex(a[1].integer(), std::ssize(bytes) * 8); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  return Integer(bytes[static_cast<std::size_t>(a[1].integer() / 8)] >> (a[1].integer() % 8) & 1);
}
COT_SQL(WithBitOfByteString, "byteaSetBit") {
  std::string bytes = a[0].text();
  if (auto checked = CheckIndex(a[1].integer(), std::ssize(bytes) * 8); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  if (a[2].integer() != 0 && a[2].integer() != 1)
    return Refuse(state::kBadParameter, "new bit must be 0 or 1");
  char& byte = bytes[static_cast<std::size_t>(a[1].integer() / 8)];
  const int bit = 1 << (a[1].integer() % 8);
  byte = static_cast<char>(a[2].integer() == 1 ? byte | bit : byte & ~bit);
  return Datum(std::move(bytes));
}
COT_SQL(OverlayByteString, "byteaoverlay byteaoverlay_no_len") {
  const std::string& bytes = a[0].text();
  const std::int64_t from = a[2].integer();
  const std::int64_t end = from + (a.size() > 3 ? a[3].integer() : std::ssize(a[1].text()));
  if (from <= 0) return Refuse(state::kSubstring, "negative substring length not allowed");
  if (!std::in_range<std::int32_t>(end)) return OutOfRange<std::int32_t>();
  const auto rest = static_cast<std::size_t>(std::max<std::int64_t>(end, 1) - 1);
  return CheckedResult(bytes.substr(0, static_cast<std::size_t>(from - 1)) + a[1].text() +
                           bytes.substr(std::min(rest, bytes.size())),
                       context);
}
/// Rewrites a pattern of LIKE so that its escape character is the backslash.
COT_SQL(LikeEscapeOfByteString, "like_escape_bytea") {
  const std::string& escape = a[1].text();
  if (escape.size() > 1) return Refuse(state::kBadEscape, "invalid escape string");
  if (escape == "\\") return a[0];
  std::string out;
  bool escaped = false;
  for (const char byte : a[0].text()) {
    const bool escapes = !escaped && escape.starts_with(byte);
    if (byte == '\\' && !escaped) out += '\\';
    out += escapes ? '\\' : byte;
    escaped = escapes;
  }
  return CheckedResult(std::move(out), context);
}
COT_SQL(CountBits, "bytea_bit_count") {
  std::int64_t count = 0;
  for (const char byte : a[0].text()) count += std::popcount(static_cast<std::uint8_t>(byte));
  return Integer(count);
}

COT_SQL(RandomUuid, "gen_random_uuid") {
  std::string bytes;
  PutFixed64(bytes, context.random());
  PutFixed64(bytes, context.random());
  bytes[6] = static_cast<char>((bytes[6] & 0x0f) | 0x40);  // Version 4 [RFC 4122 §4.4].
  bytes[8] = static_cast<char>((bytes[8] & 0x3f) | 0x80);
  return Datum(std::move(bytes));
}

}  // namespace coterie::sql::functions
