#pragma once

#include <string>

#include "coterie/sql.pb.h"
#include "sql/types/type.h"

namespace coterie::sql {

/// Whether the keys hold a column's own values.
inline bool IsPlainIndexPart(const catalog::IndexPart& part) {
  return part.column() != 0 && !part.has_sort_key() && part.key_type() == 0;
}

/// Appends one part of a B-tree's key. `nulls_reversed`: as in catalog::IndexPart.
inline void AppendIndexKey(Oid type, const Datum& value, bool descending, bool nulls_reversed,
                           std::string& out) {
  const std::size_t marker = out.size();
  AppendKey(type, value, descending, out);
  // The first byte tells only whether it is NULL.
  if (nulls_reversed) out[marker] = static_cast<char>(~out[marker]);
}

}  // namespace coterie::sql
