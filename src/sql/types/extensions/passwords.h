#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "sql/types/extensions/builder.h"

// The password hashes of pgcrypto [PG15 §F.28.2].

namespace coterie::sql {

/// crypt(text, text), which is slow by design and so runs off the reactor.
inline constexpr Oid kCryptFunction = kPgcryptoOids + ExtensionBuilder::kFirstFunctionOffset;
/// A hash cannot be interrupted. This cost takes a few seconds, as the most rounds of xdes do.
inline constexpr int kBcryptCostMax = 16;

/// `salt`: from NewSalt, or an earlier hash. Errors: 22023, 39000, 54000.
SqlResult<std::string> HashPassword(std::string_view password, std::string_view salt);
/// `rounds` 0: the algorithm's default. Errors: 22023, XX000.
SqlResult<std::string> NewSalt(std::string_view algorithm, std::int64_t rounds);
/// From OpenSSL's generator, because a CallContext's is not meant for secrets. Error: XX000.
SqlResult<std::string> SecretRandomBytes(std::size_t count);

}  // namespace coterie::sql
