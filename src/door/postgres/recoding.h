#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "door/postgres/messages.h"
#include "sql/error.h"
#include "sql/types/datum.h"
#include "sql/types/encodings/encoding.h"

// Conversions for clients whose encoding is not UTF-8. Errors: 22021, 22P05.

namespace coterie::door::postgres {

/// The body of a client's message with its statement and its names in UTF-8. The values of a Bind
/// stay as they are.
sql::SqlResult<std::string> DecodeMessage(const Message& message, const sql::Encoding& encoding);
/// Whether that may change a message of this type.
bool HasClientText(char type);

/// Converts the UTF-8 text that `out` has from `begin` on.
sql::SqlStatus EncodeTail(std::string& out, std::size_t begin, const sql::Encoding& encoding);
/// For text that must reach the client in some form. `encoding` null: UTF-8.
std::string EncodeLossy(std::string_view text, const sql::Encoding* encoding);

enum class Direction : bool { kFromClient, kToClient };
/// A value in binary format with the texts within it converted. Errors also: 08P01, 54001; 0A000,
/// the type's texts cannot be found.
sql::SqlResult<std::string> RecodeBinary(sql::Oid type, std::string_view bytes,
                                         const sql::Encoding& encoding, Direction direction);

}  // namespace coterie::door::postgres
