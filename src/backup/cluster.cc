#include "backup/cluster.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "backup/source_version.h"
#include "node/control/users_codec.h"
#include "security/base64.h"

namespace coterie::cli {
namespace {

constexpr Duration kReadTimeout = 2s;

AdminRequest Post(const char* path, const Json& body) {
  return {.method = "POST", .path = path, .query = {}, .body = body.ToText()};
}

/// What operators said, of all that is in force.
Json ToldIn(const Json& answer) {
  Json told = Json::Array();
  const auto add = [&told](const Json& one, const Json& keyspace) {
    Json item = Json::Object();
    item.Set("keyspace", keyspace).Set("name", one["name"]).Set("value", one["value"]);
    told.Push(std::move(item));
  };
  for (const Json& one : answer["settings"].items()) {
    // The cluster that a backup is restored into may be small, and could never undo this one.
    if (one["name"].Text() == "large_cluster") continue;
    if (one["origin"].Text() == "cluster") add(one, "");
  }
  for (const Json& keyspace : answer["keyspaces"].items()) {
    for (const Json& one : keyspace["settings"].items()) add(one, keyspace["name"]);
  }
  return told;
}

/// What a cluster says of a thing that this user may not see, or that it does not have or know.
bool IsLeftOut(const Error& error) {
  switch (error.code) {
    case ErrorCode::kPermissionDenied:
    case ErrorCode::kUnimplemented:
    case ErrorCode::kInvalidArgument:
    case ErrorCode::kNoKeyspace:
    case ErrorCode::kUnknownConfigKey:
    case ErrorCode::kInvalidConfig:
      return true;
    default:
      return false;
  }
}

std::string Counted(std::int64_t count, std::string_view of) {
  return fmt::format("{} {}{}", count, of, count == 1 ? "" : "s");
}

std::vector<std::string> Texts(const Json& list) {
  std::vector<std::string> texts;
  for (const Json& one : list.items()) texts.push_back(one.Text());
  return texts;
}

/// Each as the body of the request that creates it paused. Two clusters must not both run it
/// without an operator's word.
Json SchedulesIn(const Json& answer) {
  Json bodies = Json::Array();
  for (const Json& schedule : answer["schedules"].items()) {
    Json body = Json::Object();
    for (const char* name :
         {"name", "destination", "every", "cron", "keep_for", "rate", "key_file", "endpoint_url"})
      body.Set(name, schedule[name].Text());
    for (const char* name : {"keep", "full_every", "verify", "archive"})
      body.Set(name, schedule[name].ToText());
    for (const char* name : {"keyspaces", "nodes"})
      body.Set(name, fmt::format("{}", fmt::join(Texts(schedule[name]), ",")));
    bodies.Push(std::move(body.Set("paused", "true")));
  }
  return bodies;
}

Result<std::string> RestoreSchedules(const ClusterChoice& cluster, const Json& bodies) {
  std::string text;
  for (const Json& body : bodies.items()) {
    const std::string& name = body["name"].Text();
    const Result<Json> created =
        AskCluster(cluster, Post("/backup-schedules", body), kChangePatience);
    if (created) {
      text += fmt::format(
          "Backup schedule {0} is paused. Start it with `coterie backup schedule resume {0}`.\n",
          name);
    } else if (IsLeftOut(created.error())) {
      text += fmt::format("Skipped backup schedule {}: {}\n", name, Describe(created.error()));
    } else if (created.error().code != ErrorCode::kScheduleExists) {
      return std::unexpected(created.error());
    }
  }
  return text;
}

}  // namespace

Result<Json> CopyUsersFor(const ClusterChoice& cluster, BackupManifest& manifest) {
  Json what = Json::Object();
  what.Set("do", "copy").Set("passwords", manifest.salt.empty() ? "no" : "yes");
  COT_ASSIGN(Json users, AskCluster(cluster, Post("/users", what), kChangePatience));
  COT_TRY(RecordSourceVersion(cluster, manifest));
  return users;
}

Status CopyCluster(const ClusterChoice& cluster, BackupManifest& manifest) {
  Result<Json> users = CopyUsersFor(cluster, manifest);
  if (!users && !IsLeftOut(users.error())) return std::unexpected(std::move(users.error()));
  if (!users) {
    fmt::print(stderr, "Skipped users: {}\n", Describe(users.error()));
    if (users.error().code == ErrorCode::kPermissionDenied) manifest.authentication = true;
  } else {
    manifest.users = std::move(*users);
  }

  COT_ASSIGN(const Json answer, NewestMap(cluster, "/settings", kReadTimeout));
  manifest.settings = Json::Object();
  manifest.settings.Set("told", ToldIn(answer)).Set("revocations", answer["revocations"]);
  const Result<Json> schedules =
      AskCluster(cluster, {.method = "GET", .path = "/backup-schedules"}, kChangePatience);
  if (!schedules && !IsLeftOut(schedules.error())) return std::unexpected(schedules.error());
  if (schedules) manifest.settings.Set("schedules", SchedulesIn(*schedules));
  return Ok();
}

std::string ClusterText(const BackupManifest& manifest) {
  if (manifest.users.IsNull() && manifest.settings.IsNull()) return "";
  const Json& users = manifest.users;
  std::string text = "no users";
  if (users["users"].Int() + users["roles"].Int() > 0) {
    text = fmt::format(
        "{} and {}{}", Counted(users["users"].Int(), "user"), Counted(users["roles"].Int(), "role"),
        users["passwords"].Bool()
            ? ""
            : ", without passwords (the backup is not encrypted), so a restore also changes "
              "their S3 and SQS access keys");
  }
  const auto settings = static_cast<std::int64_t>(manifest.settings["told"].items().size());
  return fmt::format("{}; {}", text, Counted(settings, "setting"));
}

Result<access::Users> SavedUsers(const Json& saved) {
  const auto bytes = security::FromBase64(saved["copy"].Text());
  control::Users message;
  if (bytes && message.ParseFromString(*bytes)) return node::FromProto(message);
  return Fail(ErrorCode::kDamagedBackup, "The backup's users are damaged.");
}

Result<std::optional<access::Users>> CurrentUsers(const ClusterChoice& cluster) {
  Json what = Json::Object();
  what.Set("do", "copy");
  const Result<Json> copied = AskCluster(cluster, Post("/users", what), kChangePatience);
  if (!copied && copied.error().code == ErrorCode::kPermissionDenied) return std::nullopt;
  if (!copied && !IsLeftOut(copied.error())) return std::unexpected(copied.error());
  COT_ASSIGN(access::Users users, SavedUsers(copied.value_or(Json())));
  return users;
}

Result<bool> HasAuthentication(const ClusterChoice& cluster) {
  COT_ASSIGN(const auto users, CurrentUsers(cluster));
  return !users || users->enabled;
}

Status RestoreRevocations(const ClusterChoice& cluster, const BackupManifest& manifest) {
  for (const Json& one : manifest.settings["revocations"].items()) {
    COT_TRY(AskCluster(cluster, Post("/certificates", one), kChangePatience));
  }
  return Ok();
}

Result<std::string> RestoreSettings(const ClusterChoice& cluster, const BackupManifest& manifest) {
  if (manifest.settings.IsNull()) return Fail(ErrorCode::kNotFound, "The backup has no settings.");
  std::string text;
  const auto& told = manifest.settings["told"].items();
  std::size_t done = 0;
  for (const Json& one : told) {
    const Result<Json> set = AskCluster(cluster, Post("/settings", one), kChangePatience);
    if (set) {
      ++done;
      continue;
    }
    if (!IsLeftOut(set.error())) return std::unexpected(set.error());
    const std::string& keyspace = one["keyspace"].Text();
    text += fmt::format("Skipped {}{}{}: {}\n", keyspace, keyspace.empty() ? "" : ": ",
                        one["name"].Text(), Describe(set.error()));
  }
  const auto& revocations = manifest.settings["revocations"].items();
  text += fmt::format("Restored {} of {} settings; certificates of {} names are revoked.\n", done,
                      told.size(), revocations.size());
  COT_ASSIGN(const std::string schedules,
             RestoreSchedules(cluster, manifest.settings["schedules"]));
  return text + schedules;
}

}  // namespace coterie::cli
