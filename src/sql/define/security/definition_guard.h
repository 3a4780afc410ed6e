#pragma once

#include <optional>
#include <set>

#include "sql/catalog/acl.h"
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

  /// Before the statement runs, and before each element of CREATE SCHEMA.
  SqlStatus Authorize(const Node& statement);
  /// Skips the ownership checks for the rest of the statement, whose further changes are
  /// consequences of one that was authorized.
  void AllowAll() { authorized_ = true; }

  // Before an entry is stored in `now`.
  SqlStatus Admit(const Catalog& now, catalog::Relation* relation);
  SqlStatus Admit(const Catalog& now, catalog::Schema* schema);
  SqlStatus Admit(const Catalog& now, catalog::Enum* type);
  SqlStatus Admit(const Catalog& now, catalog::Domain* type);
  SqlStatus Admit(const Catalog& now, catalog::Function* function);
  SqlStatus Admit(const Catalog& now, catalog::Extension* extension);
  SqlStatus Admit(const Catalog& now, catalog::Object* object);
  /// Before an entry is removed from `now`.
  SqlStatus AdmitDrop(const Catalog& now, Oid entry) const;

 private:
  /// What all kinds of entries have in common.
  template <class Object>
  SqlStatus AdmitEntry(const Catalog& now, Oid schema, AclKind kind, Object* object);
  /// The owner and default privileges of a new object.
  catalog::Security NewSecurity(const Catalog& now, AclKind kind, Oid schema, RoleId owner) const;

  SessionState& session_;
  bool authorized_ = false;
  bool grants_ = false;              // the statement is a GRANT or REVOKE
  std::optional<RoleId> new_owner_;  // of CREATE SCHEMA ... AUTHORIZATION
  std::set<Oid> created_;
};

/// Checks the statement's targets by their names, before it reads any row. Returns whether it has
/// found and checked all that the statement changes directly.
SqlResult<bool> AuthorizeByName(SessionState& session, const Node& statement);

}  // namespace coterie::sql
