#pragma once

#include <optional>

#include "sql/catalog/privileges.h"
#include "sql/parse/tree.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// Checks the privileges of one statement that changes the catalog, and gives new objects their
/// owner and default privileges. Unless Authorize has checked the statement's target by its name,
/// every existing entry that it changes must be the user's own. Errors: 42501.
class DefinitionGuard {
 public:
  /// It outlives the guard.
  explicit DefinitionGuard(SessionState& session) : session_(session) {}

  /// Before the statement runs.
  SqlStatus Authorize(const Node& statement);
  /// What changes from now on follows from what was allowed, whoever owns it.
  void AllowAll() { authorized_ = true; }

  // Before an entry is stored in `now`.
  SqlStatus Admit(const Catalog& now, catalog::Relation* relation);
  SqlStatus Admit(const Catalog& now, catalog::Schema* schema);
  SqlStatus Admit(const Catalog& now, catalog::Enum* type);
  SqlStatus Admit(const Catalog& now, catalog::Domain* type);
  SqlStatus Admit(const Catalog& now, catalog::Function* function);
  SqlStatus Admit(const Catalog& now, catalog::Extension* extension);
  /// Before an entry is removed from `now`.
  SqlStatus AdmitDrop(const Catalog& now, Oid entry) const;

 private:
  /// Gives a new object its owner and default privileges. `kind`: as pg_default_acl has it.
  void Adopt(const Catalog& now, char kind, Oid schema, RoleId owner,
             catalog::Security* security) const;
  RoleId NewOwner() const;
  SqlStatus AdmitNew(const Catalog& now, catalog::Relation* relation) const;

  SessionState& session_;
  bool authorized_ = false;
  std::optional<RoleId> new_owner_;  // of CREATE SCHEMA ... AUTHORIZATION
};

}  // namespace coterie::sql
