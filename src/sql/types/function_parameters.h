#pragma once

#include <span>
#include <string_view>

#include "sql/types/datum.h"

namespace coterie::sql {

/// An entry of pg_proc's proargnames, proallargtypes, proargmodes and proargdefaults.
struct BuiltInParameter {
  Oid function;
  std::string_view name;  ///< empty: it has none
  Oid type;
  char mode;                      ///< 'i'n, 'o'ut, 'v'ariadic or 't'able
  std::string_view default_text;  ///< as SQL; empty: it has none

  bool is_input() const { return mode == 'i' || mode == 'v'; }
};

/// All parameters of a function of the tables, in their order. Empty: it has
/// only inputs without names or defaults.
std::span<const BuiltInParameter> BuiltInParametersOf(Oid function);

}  // namespace coterie::sql
