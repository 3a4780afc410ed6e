#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "coterie/sql.pb.h"
#include "sql/types/datum.h"

// Catalog entries that share one message, and with it DROP, RENAME, SET SCHEMA, OWNER TO, COMMENT,
// dependencies and the lookup by name.

namespace coterie::sql {

/// Each kind has its own names within a schema. Types share theirs with enums and domains.
enum class ObjectKind : std::uint8_t {
  kType,
  kCollation,
  kDictionary,
  kConfiguration,
  kTemplate,
  kOperatorClass,
  kStatistics,
  kPublication,
  kPublishedTable,
  kPublishedSchema,
};

using ObjectPtr = std::shared_ptr<const catalog::Object>;

ObjectKind KindOf(const catalog::Object& object);
/// As errors call it: "collation", "text search dictionary".
std::string_view WordOfObjectKind(ObjectKind kind);
/// The OID of pg_type, pg_collation and so on.
Oid SystemTableOf(ObjectKind kind);

}  // namespace coterie::sql
