#include "backup/restore_journal.h"

#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"

namespace coterie::cli {

Result<RestoreJournal> ReadRestoreJournal(const ClusterChoice& cluster) {
  using Stage = RestoreJournal::Stage;
  COT_ASSIGN(const Json response,
             AskCluster(cluster, {.method = "GET", .path = "/restore-progress"}, kChangePatience));
  std::string_view progress = response["progress"].Text();
  const std::uint64_t run = text::ParseUnsigned(text::Cut(progress, ' ')).value_or(0);
  const Json stored = Json::Parse(progress).value_or(Json());
  const auto number = [&stored](std::string_view name) {
    return static_cast<std::uint64_t>(stored[name].Int());
  };
  const bool finished = number("stage") >= std::to_underlying(Stage::kFinished);
  const Stage unfinished = number("stage") == 0 ? Stage::kKeyspaces : Stage::kViewsAndSettings;
  return RestoreJournal{.run = run,
                        .plan = number("plan"),
                        .times = {number("limit_ms"), number("ranges_ms")},
                        .begun_s = stored["begun_s"].Int(),
                        .stage = finished ? Stage::kFinished : unfinished,
                        .steps_done = number("done"),
                        .staged_shard = stored["staged"].Int(),
                        .filling = stored["filling"].Bool(),
                        .sound = stored["sound"].Bool(),
                        .has_users = finished || stored["users"].Bool()};
}

Status WriteRestoreJournal(const ClusterChoice& cluster, const RestoreJournal& journal) {
  Json stored = Json::Object();  // within the 256 bytes of a setting
  stored.Set("plan", journal.plan)
      .Set("limit_ms", journal.times.limit_ms)
      .Set("ranges_ms", journal.times.ranges_ms)
      .Set("begun_s", journal.begun_s)
      .Set("stage", std::to_underlying(journal.stage))
      .Set("done", journal.steps_done)
      .Set("staged", journal.staged_shard)
      .Set("filling", journal.filling)
      .Set("sound", journal.sound)
      .Set("users", journal.has_users);
  Json body = Json::Object();
  body.Set("progress", std::to_string(journal.run) + " " + stored.ToText());
  COT_TRY(AskCluster(cluster,
                     {.method = "POST", .path = "/restore-progress", .body = body.ToText()},
                     kChangePatience));
  return Ok();
}

}  // namespace coterie::cli
