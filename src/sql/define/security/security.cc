#include "sql/define/security/security.h"

#include "sql/define/statements.h"

namespace coterie::sql {

std::span<const DefinitionStatement> PrivilegeStatements() {
  constexpr PgQuery__ObjectType kPolicyObject = PG_QUERY__OBJECT_TYPE__OBJECT_POLICY;
  static constexpr DefinitionStatement kStatements[] = {
      {.node = COT_NODE(GRANT_STMT), .run = RunGrant},
      {.node = COT_NODE(ALTER_DEFAULT_PRIVILEGES_STMT), .run = AlterDefaultPrivileges},
      {.node = COT_NODE(ALTER_OWNER_STMT), .run = AlterObjectOwner},
      {.node = COT_NODE(REASSIGN_OWNED_STMT), .run = ReassignOwned},
      {.node = COT_NODE(DROP_OWNED_STMT), .start = DropOwned},
      {.node = COT_NODE(CREATE_POLICY_STMT), .run = CreatePolicy},
      {.node = COT_NODE(ALTER_POLICY_STMT), .run = AlterPolicy},
      {.node = COT_NODE(RENAME_STMT), .object = kPolicyObject, .run = RenamePolicy},
      {.node = COT_NODE(COMMENT_STMT), .object = kPolicyObject, .run = CommentOnPolicy},
      {.node = COT_NODE(DROP_STMT), .object = kPolicyObject, .run = DropPolicy},
  };
  return kStatements;
}

}  // namespace coterie::sql
