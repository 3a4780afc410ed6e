#include "sql/run/extensions.h"

#include <openssl/evp.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "sql/run/execution.h"
#include "sql/run/text_search.h"
#include "sql/state/session_state.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kUuidBytes = 16;

/// Sets the version and the variant [RFC 4122 §4.1].
Datum UuidOfVersion(std::string bytes, int version) {
  bytes[6] = static_cast<char>((bytes[6] & 0x0f) | (version << 4));
  bytes[8] = static_cast<char>((bytes[8] & 0x3f) | 0x80);
  return Datum::Text(bytes);
}

SqlResult<Datum> NilUuid(std::span<const Datum>, Execution&) {
  return Datum::Text(std::string(kUuidBytes, '\0'));
}

/// The predefined name spaces differ in one byte [RFC 4122 Appendix C].
template <char kFourthByte>
SqlResult<Datum> NamespaceUuid(std::span<const Datum>, Execution&) {
  std::string bytes("\x6b\xa7\xb8\x10\x9d\xad\x11\xd1\x80\xb4\x00\xc0\x4f\xd4\x30\xc8", kUuidBytes);
  bytes[3] = kFourthByte;
  return Datum::Text(bytes);
}

/// Of a name space and a name [RFC 4122 §4.3].
template <int kVersion>
SqlResult<Datum> NameBasedUuid(std::span<const Datum> arguments, Execution&) {
  const std::string input = arguments[0].text() + arguments[1].text();
  unsigned char digest[EVP_MAX_MD_SIZE];
  const EVP_MD* const hash = kVersion == 3 ? EVP_md5() : EVP_sha1();
  if (EVP_Digest(input.data(), input.size(), digest, nullptr, hash, nullptr) != 1)
    return Refuse("58000", "OpenSSL does not provide the hash function of this UUID version");
  return UuidOfVersion(std::string(digest, digest + kUuidBytes), kVersion);
}

/// With a random clock sequence and a random multicast address [RFC 4122 §4.2, §4.5].
runtime::Task<SqlResult<Datum>> TimeBasedUuid(Row, Execution* x) {
  constexpr std::int64_t kTicksFrom1582To2000 = 131'659'776'000'000'000;  // of 100 ns
  const auto ticks = static_cast<std::uint64_t>(TimestampNow(x->world) * 10 + kTicksFrom1582To2000);
  const std::uint64_t time = (ticks << 32) | ((ticks >> 16) & 0xffff'0000) | (ticks >> 48);
  const std::uint64_t node = x->world.random().Next() | (std::uint64_t{1} << 40);
  std::string bytes;
  for (const std::uint64_t half : {time, node}) {
    for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(half >> shift);
  }
  co_return UuidOfVersion(std::move(bytes), 1);
}

}  // namespace

std::span<const SessionFunction> UuidOsspFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> all = {
      {.name = "uuid_nil", .arguments = {}, .result = kUuid, .call = NilUuid},
      {.name = "uuid_ns_dns", .arguments = {}, .result = kUuid, .call = NamespaceUuid<0x10>},
      {.name = "uuid_ns_url", .arguments = {}, .result = kUuid, .call = NamespaceUuid<0x11>},
      {.name = "uuid_ns_oid", .arguments = {}, .result = kUuid, .call = NamespaceUuid<0x12>},
      {.name = "uuid_ns_x500", .arguments = {}, .result = kUuid, .call = NamespaceUuid<0x14>},
      {.name = "uuid_generate_v1", .arguments = {}, .result = kUuid, .ask = TimeBasedUuid},
      {.name = "uuid_generate_v1mc", .arguments = {}, .result = kUuid, .ask = TimeBasedUuid},
      {.name = "uuid_generate_v3",
       .arguments = {kUuid, kText},
       .result = kUuid,
       .call = NameBasedUuid<3>},
      {.name = "uuid_generate_v5",
       .arguments = {kUuid, kText},
       .result = kUuid,
       .call = NameBasedUuid<5>},
  };
  return all;
}

}  // namespace coterie::sql
