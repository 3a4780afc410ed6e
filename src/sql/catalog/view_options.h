#pragma once

#include <string_view>

#include "sql/catalog/catalog.h"

namespace coterie::sql {

inline constexpr std::string_view kSecurityBarrier = "security_barrier";
inline constexpr std::string_view kSecurityInvoker = "security_invoker";

/// Whether the view has that Boolean option, and it is true.
bool IsViewOptionOn(const catalog::Relation& view, std::string_view name);

}  // namespace coterie::sql
