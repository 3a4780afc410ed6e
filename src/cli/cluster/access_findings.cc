#include "cli/cluster/access_findings.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "access/file_grants.h"
#include "access/grant.h"
#include "access/users.h"
#include "client/json.h"
#include "keyspace/promise.h"
#include "keyspace/redis_patterns.h"
#include "security/base64.h"

namespace coterie::cli {
namespace {

struct ListedGrant {
  std::string_view kind;  ///< "user" or "role", as the command is named
  std::string holder;
  access::Grant grant;
};

/// Names are their users' text, and a hint is meant to be pasted.
std::string QuotedForShell(std::string_view text) {
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("_-./:,").contains(c);
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);
  std::string quoted = "'";
  for (const char c : text) quoted += c == '\'' ? std::string(R"('\'')") : std::string(1, c);
  return quoted + "'";
}

/// As an identifier of SQL and CQL.
std::string QuotedAsName(std::string_view name) {
  std::string quoted = "\"";
  for (const char c : name) quoted.append(c == '"' ? 2 : 1, c);
  return quoted + "\"";
}

bool IsKeyOrPrefix(const access::Range& keys) {
  return keys == access::OneKey(keys.begin) || keys == access::Prefix(keys.begin);
}

/// `coterie user VERB ...` for the grant's access and keys in `keyspace`. Requires: IsKeyOrPrefix.
std::string GrantCommand(const ListedGrant& one, std::string_view verb, std::string_view keyspace) {
  const access::Range& keys = one.grant.keys;
  std::string command =
      fmt::format("coterie {} {} {} {} {}", one.kind, verb, QuotedForShell(one.holder),
                  access::AccessText(one.grant.access), QuotedForShell(keyspace));
  if (keys != access::AllKeys()) {
    command += keys == access::OneKey(keys.begin) ? " --key " : " --prefix ";
    command += QuotedForShell(keys.begin);
  }
  return "`" + command + "`";
}

AccessFinding FindingAbout(const ListedGrant& one, std::string_view problem,
                           std::string_view replacement) {
  return {
      .found = fmt::format("{} {} has {} on {}, keys {}: {}", one.kind, QuotedForShell(one.holder),
                           access::AccessText(one.grant.access), QuotedForShell(one.grant.keyspace),
                           access::ToText(one.grant.keys), problem),
      .hint =
          fmt::format("Run {}.{}", GrantCommand(one, "revoke", one.grant.keyspace), replacement)};
}

/// A stored grant does not say who made it, so this goes by the forms that each protocol stored.
std::optional<AccessFinding> CheckGrantOnEveryKeyspace(const ListedGrant& one) {
  const bool administers = (one.grant.access & access::kAdmin) != 0;
  const bool like_redis = one.kind == "user" && !administers;
  const bool like_cql = one.grant.keys == access::AllKeys() && one.grant.access != access::kAdmin;
  if (!like_redis && !like_cql) return std::nullopt;
  std::string replacement;
  if (like_redis) {
    replacement = fmt::format(" For Redis, then run {}.",
                              GrantCommand(one, "grant", access::kEveryRedisDatabase));
  }
  if (like_cql)
    replacement += fmt::format(" For CQL, then run {}.", GrantCommand(one, "grant", "cql:*"));
  return FindingAbout(one,
                      administers ? "it covers every protocol, and administers the cluster"
                                  : "it covers the data of every protocol",
                      replacement + " Keep the grant if it is meant for all protocols.");
}

AccessFinding SqlKeyspaceFinding(const ListedGrant& one) {
  const bool reads = (one.grant.access & access::kRead) != 0;
  const bool writes = (one.grant.access & access::kWrite) != 0;
  std::string privileges = reads ? "SELECT" : "";
  if (writes) privileges += reads ? ", INSERT, UPDATE, DELETE" : "INSERT, UPDATE, DELETE";
  const std::string role = QuotedAsName(one.holder);
  std::string statements =
      fmt::format("GRANT {} ON DATABASE {} TO {};", reads && writes ? "ALL" : "CONNECT",
                  QuotedAsName(one.grant.keyspace), role);
  if (!privileges.empty()) {
    statements += fmt::format(" GRANT {} ON ALL TABLES IN SCHEMA public TO {};", privileges, role);
  }
  if (writes)
    statements += fmt::format(" GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO {};", role);
  return FindingAbout(
      one, "it covers every table of the SQL database, whatever GRANT and REVOKE say",
      fmt::format(" Then, in that database and likewise for its other schemas, run `{}` Keep the "
                  "grant if it is meant for keys or change feeds.",
                  statements));
}

const Json& ItemWith(const Json& list, std::string_view member, std::string_view text) {
  static const Json missing;
  const auto found = std::ranges::find_if(
      list.items(), [&](const Json& item) { return item[member].Text() == text; });
  return found == list.items().end() ? missing : *found;
}

/// Buckets, sagas and views are partitioned by range too, but have no SQL privileges to use
/// instead.
bool IsSqlKeyspace(const GrantSources& sources, const std::string& name) {
  const Json& listed = ItemWith(sources.keyspaces["keyspaces"], "name", name);
  return listed["partition"].Text() == ToText(keyspace::Partition::kRange) &&
         name != access::kFileGrants && name != "sagas" &&
         ItemWith(sources.views["views"], "name", name).IsNull();
}

std::optional<AccessFinding> CheckListedGrant(const ListedGrant& one, const GrantSources& sources) {
  const access::Grant& grant = one.grant;
  if (!IsKeyOrPrefix(grant.keys)) return std::nullopt;
  if (grant.keyspace == access::kEveryKeyspace) return CheckGrantOnEveryKeyspace(one);
  if (grant.keys == access::AllKeys()) {
    if (!IsSqlKeyspace(sources, grant.keyspace)) return std::nullopt;
    return SqlKeyspaceFinding(one);
  }
  const Json& wide = ItemWith(sources.cql["keyspaces"], "keyspace", grant.keyspace);
  if (wide.IsNull() || grant.keys != access::OneKey(grant.keys.begin) ||
      !ItemWith(wide["tables"], "name", grant.keys.begin).IsNull())
    return std::nullopt;
  return FindingAbout(one, "there is no such CQL table, and a new one of that name would get it",
                      "");
}

}  // namespace

std::vector<AccessFinding> FindDatabasesClosedToPatterns(const GrantSources& sources) {
  const auto has_pattern = [](const Json& holder) {
    return !ItemWith(holder["grants"], "keyspace", access::kEveryRedisDatabase).IsNull();
  };
  std::vector<AccessFinding> findings;
  if (std::ranges::none_of(sources.users["users"].items(), has_pattern) &&
      std::ranges::none_of(sources.users["roles"].items(), has_pattern))
    return findings;
  for (const Json& listed : sources.keyspaces["keyspaces"].items()) {
    const std::string& name = listed["name"].Text();
    const Json& covered = listed["redis_patterns"];
    if (covered.IsNull() || covered.Bool() || listed["redis_database"].IsNull() ||
        keyspace::IsNonRedisName(name))
      continue;
    const std::int64_t number = listed["redis_database"].Int();
    findings.push_back(
        {.found = fmt::format("Redis's key patterns do not cover database {}, because keyspace {} "
                              "may hold etcd's keys",
                              number, QuotedForShell(name)),
         .hint = fmt::format("If it holds only Redis data, run `coterie keyspace alter {0} "
                             "--redis-database {1}`. Otherwise run `coterie keyspace alter {0} "
                             "--redis-database none`.",
                             QuotedForShell(name), number)});
  }
  return findings;
}

std::vector<AccessFinding> FindWideGrants(const GrantSources& sources) {
  std::vector<AccessFinding> findings;
  const auto check = [&](std::string_view kind, const Json& holder) {
    const auto is_root = [](const Json& role) { return role.Text() == access::kRoot; };
    if (std::ranges::any_of(holder["roles"].items(), is_root)) return;
    for (const Json& item : holder["grants"].items()) {
      if (!item["table"].IsNull()) continue;
      const access::Grant grant{
          .keyspace = item["keyspace"].Text(),
          .keys = {.begin = security::FromBase64(item["begin"].Text()).value_or(""),
                   .end = security::FromBase64(item["end"].Text()).value_or("")},
          .access = access::ParseAccess(item["access"].Text()).value_or(0)};
      auto finding = CheckListedGrant(
          {.kind = kind, .holder = holder["name"].Text(), .grant = grant}, sources);
      if (finding) findings.push_back(std::move(*finding));
    }
  };
  for (const Json& user : sources.users["users"].items()) check("user", user);
  for (const Json& role : sources.users["roles"].items()) check("role", role);
  return findings;
}

std::vector<AccessFinding> FindUnencryptedQueues(const Json& streams, bool all_nodes_encrypt) {
  std::vector<AccessFinding> findings;
  for (const Json& stream : streams["streams"].items()) {
    const auto add = [&](std::string_view attribute, std::string_view problem,
                         std::string_view alternative) {
      findings.push_back(
          {.found =
               fmt::format("queue {} has {}, but {}", stream["name"].Text(), attribute, problem),
           .hint = fmt::format("Set {} to the empty string with SetQueueAttributes{}.", attribute,
                               alternative)});
    };
    const std::string& key = stream["settings"]["sqs.attribute.KmsMasterKeyId"].Text();
    const bool is_managed =
        stream["settings"]["sqs.attribute.SqsManagedSseEnabled"].Text() == "true";
    constexpr std::string_view kPlain = "not every node has encryption at rest";
    constexpr std::string_view kEncrypt = ", or give every node an encryption key";
    if (!key.empty() && key != "alias/aws/sqs") {
      add("KmsMasterKeyId", "its messages are not encrypted with that key",
          "; only the nodes' encryption at rest protects messages");
    } else if (!key.empty() && !all_nodes_encrypt) {
      add("KmsMasterKeyId", kPlain, kEncrypt);
    }
    if (is_managed && !all_nodes_encrypt) add("SqsManagedSseEnabled", kPlain, kEncrypt);
  }
  return findings;
}

}  // namespace coterie::cli
