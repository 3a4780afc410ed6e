// A user's access keys for S3 and SQS.
#include "access/access_keys.h"

#include <fmt/format.h>

#include <utility>

#include "base/coding.h"
#include "base/user_text.h"
#include "door/admin/cluster_json.h"
#include "door/admin/logins.h"

namespace coterie::door::admin {
namespace {

constexpr std::uint64_t kKeyDurationMax = 3660ULL * 86'400;
constexpr std::uint64_t kDefaultOverlapSeconds = 86'400;

/// The user that a request names, or else the caller. Only administrators may name another.
Result<std::string> KeyOwnerOf(const Call& call, std::string named) {
  if (call.parts.access == nullptr)
    return Fail(ErrorCode::kUnimplemented, "This node does not serve /access-keys.");
  if (named.empty() && call.user) named = call.user->user;
  if (named.empty()) return Bad("Name a user, since authentication is disabled.");
  const access::Rights* const rights = call.rights();
  if (rights == nullptr || rights->administers() || (call.user && call.user->user == named))
    return named;
  return Fail(ErrorCode::kPermissionDenied,
              "Another user's access keys need admin permission on the cluster.");
}

Status CheckMayChangeKeys(const Call& call, bool imports) {
  const access::Rights* const rights = call.rights();
  if (rights == nullptr || rights->administers()) return Ok();
  // A chosen ID could be the name of a future user.
  if (imports) {
    return Fail(ErrorCode::kPermissionDenied,
                "Importing an access key needs admin permission on the cluster.");
  }
  // The key would outlast the token.
  if (call.user && !call.user->passing) return Ok();
  return Fail(ErrorCode::kPermissionDenied,
              "A token cannot change access keys; use a password or ask an administrator.");
}

Result<std::int64_t> KeyDurationOf(std::string_view name, const std::string& text,
                                   std::uint64_t absent) {
  const std::optional<std::uint64_t> seconds = text.empty() ? absent : text::ParseUnsigned(text);
  if (seconds && *seconds <= kKeyDurationMax) return static_cast<std::int64_t>(*seconds);
  return Bad(fmt::format("'{}' must be a number of seconds up to {}.", name, kKeyDurationMax));
}

/// Of the lengths that Amazon's keys have, which some clients check.
access::StoredAccessKey DrawAccessKey() {
  std::string id = "COT" + user_text::Uppercase(Hex(security::RandomBytes(9)).substr(1));
  return {.id = std::move(id), .secret = Hex(security::RandomBytes(20))};
}

json::Value DateOrNull(std::int64_t seconds) {
  return seconds == 0 ? json::Value() : json::Value(seconds);
}

}  // namespace

json::Array AccessKeysJson(const std::string& name, const access::User& user, std::int64_t now_s) {
  json::Array keys;
  const auto add = [&](const std::string& id, std::int64_t created_s, std::int64_t until_s,
                       bool derived) {
    if (access::HasExpired(until_s, now_s)) return;
    keys.Add({{"access_key_id", id},
              {"derived", derived},
              {"created_s", DateOrNull(created_s)},
              {"until_s", DateOrNull(until_s)}});
  };
  // An external user can never obtain the secret of its derived key.
  if (!user.is_external()) add(name, 0, user.derived_key_until_s, true);
  for (const access::StoredAccessKey& key : user.access_keys)
    add(key.id, key.created_s, key.until_s, false);
  return keys;
}

AsyncResponse ListAccessKeys(Call* call) {
  COT_CO_ASSIGN(const std::string name, KeyOwnerOf(*call, call->QueryText("user")));
  const node::AccessControl& control = *call->parts.access;
  const access::User* const user = control.users().Find(name);
  if (user == nullptr) co_return Bad(fmt::format("User '{}' does not exist.", name));
  co_return JsonReply({{"version", control.users().revision},
                       {"user", name},
                       {"access_keys", AccessKeysJson(name, *user, control.DateSeconds())}});
}

AsyncResponse ChangeAccessKeys(Call* call) {
  COT_CO_ASSIGN(auto fields, ParseTexts(call->request.body));
  const std::string action = fields["do"];
  if (action != "create" && action != "import" && action != "rotate" && action != "remove")
    co_return Bad("'do' must be create, import, rotate or remove.");
  COT_CO_ASSIGN(const std::string name, KeyOwnerOf(*call, fields["user"]));
  COT_CO_TRY(CheckMayChangeKeys(*call, action == "import"));
  const std::string id = fields["access_key_id"];
  if (action == "remove") {
    const auto remove = [&](access::Users& users) { return RemoveAccessKey(users, name, id); };
    const std::string object = fmt::format("{} of {}", id, name);
    COT_CO_TRY(co_await ChangeLogins(call, remove, "remove access key", object));
    co_return JsonReply({{"user", name}, {"access_key_id", id}});
  }
  COT_CO_ASSIGN(const std::int64_t valid_for,
                KeyDurationOf("valid_for_s", fields["valid_for_s"], 0));
  COT_CO_ASSIGN(const std::int64_t overlap,
                KeyDurationOf("overlap_s", fields["overlap_s"], kDefaultOverlapSeconds));
  access::StoredAccessKey key = DrawAccessKey();
  if (action == "import") key = {.id = id, .secret = fields["secret_access_key"]};
  key.created_s = call->parts.access->DateSeconds();
  key.until_s = valid_for == 0 ? 0 : key.created_s + valid_for;
  const auto add = [&](access::Users& users) {
    return action == "rotate" ? RotateAccessKey(users, name, key, id, key.created_s + overlap)
                              : AddAccessKey(users, name, key);
  };
  const std::string audited = action + " access key";
  const std::string object = fmt::format("{} of {}", key.id, name);
  COT_CO_TRY(co_await ChangeLogins(call, add, audited, object));
  json::Object reply{
      {"user", name}, {"access_key_id", key.id}, {"until_s", DateOrNull(key.until_s)}};
  if (action != "import") reply.Add("secret_access_key", key.secret);
  if (action == "rotate") reply.Add("old_until_s", key.created_s + overlap);
  co_return JsonReply(reply);
}

}  // namespace coterie::door::admin
