#pragma once

#include <string_view>

#include "sql/catalog/catalog.h"

namespace coterie::sql {

inline constexpr std::string_view kSecurityBarrier = "security_barrier";
inline constexpr std::string_view kSecurityInvoker = "security_invoker";
inline constexpr std::string_view kCheckOption = "check_option";

/// "local" or "cascaded"; "": the view has no CHECK OPTION.
std::string_view CheckOptionOf(const catalog::Relation& view);

/// Whether the view has that Boolean option, and it is true.
bool IsViewOptionOn(const catalog::Relation& view, std::string_view name);

}  // namespace coterie::sql
