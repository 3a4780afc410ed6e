#pragma once

#include <span>
#include <string>

#include "door/postgres/client_style.h"
#include "door/postgres/messages.h"
#include "door/postgres/rows.h"
#include "sql/error.h"
#include "sql/types/datum.h"

namespace coterie::door::postgres {

/// What a Bind says, but for the values.
struct BindRequest {
  std::string_view portal;
  std::string_view statement;
  Formats parameter_formats;
};
BindRequest ReadBind(FieldReader& body);

/// The values that a Bind gives behind that, as values of `types`; after it come the formats of the
/// result. Memory grows with what came, never with a count that was claimed. Errors: 08P01, 22023,
/// 22021, and those of the values; then `*where` names the parameter.
sql::SqlResult<sql::Row> ReadParameters(FieldReader& body, const BindRequest& request,
                                        std::span<const sql::Oid> types, ClientStyle& style,
                                        std::string* where);

/// A value in binary format, of a parameter or of COPY. Errors: those of the type, 22021, 22P05.
sql::SqlResult<sql::Datum> ReadBinaryValue(sql::Oid type, std::int32_t modifier,
                                           std::string_view bytes, ClientStyle& style);

/// A count, then so many formats. Error: 22023 for one that there is not.
sql::SqlResult<Formats> ReadFormats(FieldReader& body);

}  // namespace coterie::door::postgres
