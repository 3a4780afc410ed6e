#include "node/access/row_security.h"

#include "coterie/sql.pb.h"

namespace coterie::node {

bool HasRowSecurityMark(const access::Users& users, const std::string& keyspace) {
  const auto found = users.databases.find(keyspace);
  if (found == users.databases.end()) return false;
  catalog::DatabaseSecurity record;
  return !record.ParseFromString(found->second) || record.row_security();
}

void SetRowSecurityMark(access::Users& users, const std::string& keyspace) {
  std::string& bytes = users.databases[keyspace];
  catalog::DatabaseSecurity record;
  if (!record.ParseFromString(bytes)) record.Clear();
  record.set_row_security(true);
  bytes = record.SerializeAsString();
}

std::vector<std::string> TakeRowSecurityMarks(access::Users& users) {
  std::vector<std::string> marked;
  for (auto& [keyspace, bytes] : users.databases) {
    catalog::DatabaseSecurity record;
    if (!record.ParseFromString(bytes) || !record.row_security()) continue;
    marked.push_back(keyspace);
    record.clear_row_security();
    bytes = record.SerializeAsString();
  }
  std::erase_if(users.databases, [](const auto& one) { return one.second.empty(); });
  return marked;
}

void CloseMarkedDatabases(const access::Users& users, const access::User& user,
                          access::Rights* rights) {
  if (user.sql.Has(access::SqlRole::kBypassRowSecurity)) return;
  for (const auto& [keyspace, record] : users.databases) {
    if (rights->AllowsSome(keyspace) && HasRowSecurityMark(users, keyspace))
      rights->CloseSqlKeys(keyspace);
  }
}

}  // namespace coterie::node
