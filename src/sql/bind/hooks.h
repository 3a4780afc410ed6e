#pragma once

#include "coterie/sql.pb.h"
#include "sql/catalog/session_function.h"
#include "sql/hooks.h"

namespace coterie::sql {

struct SessionState;

struct BindHooks {
  /// See plpgsql/plpgsql.h.
  bool (&may_use_tables)(SessionState& session, const catalog::Function& function);
  /// What runs an extension's function that types/ does not have. Null: it is gen_random_uuid.
  const SessionFunction* (&find_extension_function)(const catalog::Function& entry);

  // The executor's functions that the binder adds calls of, and that statements cannot name. See
  // run/current_row.h, run/row_identity.h and run/session_functions.h.
  const SessionFunction& (&row_key)();
  const SessionFunction& (&current_row)();
  const SessionFunction& (&tid_of_key)();
  const SessionFunction& (&tid_of_primary_key)();
  const SessionFunction& (&sample)();
  const SessionFunction& (&catalog_version)();
};

}  // namespace coterie::sql
