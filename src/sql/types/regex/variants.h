#pragma once

#include <span>

#include "sql/types/patterns.h"

// The binder chooses the dialect of a regular expression by calling a variant of its function.

namespace coterie::sql {

/// The OID of a variant is that of its built-in function plus a multiple of this.
inline constexpr Oid kVariantOidStep = 1'000'000'000;

/// The variant of a built-in function, or of another variant of it. Returns `function` itself if
/// that takes no regular expression.
const Function* PatternVariant(const Function* function, RegexDialect dialect);

/// False only if the call surely gives the same in all dialects, so that it needs no variant, and
/// matches the same indexes. `constants`: its arguments; null where they vary.
bool MayDifferByDialect(const Function& function, std::span<const Datum* const> constants);

}  // namespace coterie::sql
