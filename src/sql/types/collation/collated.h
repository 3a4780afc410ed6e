#pragma once

#include <string_view>

#include "sql/types/function.h"

// The functions that the binder puts in the place of those that depend on an ICU collation. They
// have no rows in pg_proc. The last argument of each is the locale.

namespace coterie::sql {

/// Whether the type is text, varchar, char or name, an array of one, or a domain over those.
bool HasSortKeys(Oid type);
/// bytea, or bytea[] for an array. Requires: HasSortKeys(type).
Oid SortKeyType(Oid type);
/// A value of SortKeyType that compares as `value` does in the locale; NULL for NULL. Unless it is
/// `nondeterministic`, texts that ICU finds equal are ordered by their bytes. Errors: 22023, 54000.
SqlResult<Datum> SortKeyOf(Oid type, const Datum& value, std::string_view locale,
                           bool nondeterministic);

/// (value, locale): SortKeyOf, in its two forms.
extern const Function kDeterministicSortKey, kNondeterministicSortKey;
/// (text or array of texts, locale)
extern const Function kCollatedLower, kCollatedUpper, kCollatedInitcap;
/// (value, ..., nondeterministic, locale)
extern const Function kCollatedGreatest, kCollatedLeast;
/// (value, nondeterministic, locale)
extern const Aggregate kCollatedMax, kCollatedMin;
/// (value): that of the group's first row, for a group whose values are equal but not the same.
extern const Aggregate kFirstOfGroup;

}  // namespace coterie::sql
