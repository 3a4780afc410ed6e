#pragma once

#include <algorithm>
#include <string>

#include "coterie/sql.pb.h"
#include "sql/catalog/acl.h"

namespace coterie::sql {

/// The privileges that two serialized DatabaseSecurity records both give, with the settings of
/// `later`. A database without a record has the default one, "".
inline std::string CommonDatabaseRecord(const std::string& earlier, const std::string& later) {
  catalog::DatabaseSecurity other;
  catalog::DatabaseSecurity record;
  if (earlier == later || !other.ParseFromString(earlier) || !record.ParseFromString(later))
    return later;
  const catalog::Security was = Explicit(other.security(), AclKind::kDatabase);
  const catalog::Security is = Explicit(record.security(), AclKind::kDatabase);
  catalog::Security& common = *record.mutable_security();
  if (was.owner() != is.owner()) common.clear_owner();
  common.mutable_acl()->clear_items();
  for (catalog::AclItem item : is.acl().items()) {
    const auto same = std::ranges::find_if(was.acl().items(), [&item](const catalog::AclItem& one) {
      return one.grantee() == item.grantee() && one.grantor() == item.grantor();
    });
    if (same == was.acl().items().end()) continue;
    item.set_privileges(item.privileges() & same->privileges());
    item.set_grantable(item.grantable() & same->grantable());
    if (item.privileges() != 0) *common.mutable_acl()->add_items() = item;
  }
  record.set_admits_public(record.admits_public() && other.admits_public());
  record.set_is_template(record.is_template() && other.is_template());
  record.set_refuses_connections(record.refuses_connections() || other.refuses_connections());
  return record.SerializeAsString();
}

}  // namespace coterie::sql
