#include "backup/cluster_restore.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "backup/cluster.h"
#include "backup/copy.h"
#include "backup/past.h"
#include "backup/restore_access.h"
#include "backup/restore_journal.h"
#include "backup/sql_repair.h"
#include "backup/user_history.h"
#include "client/process.h"
#include "keyspace/staging.h"
#include "runtime/real/real_world.h"
#include "storage/backup_block_encoder.h"

namespace coterie::cli {
namespace {

/// The names of the views that these keyspaces hold, whether built or half built. A copy of a view
/// under another name is none.
Result<std::set<std::string>> ViewsAmong(const ClusterChoice& cluster,
                                         const std::vector<std::string>& keyspaces) {
  std::set<std::string> views;
  for (const std::string& keyspace : keyspaces) {
    const Result<Json> shown =
        AskCluster(cluster, {.method = "GET", .path = "/views/" + keyspace}, kChangePatience);
    if (!shown && shown.error().code == ErrorCode::kNoView) continue;
    if (!shown) return std::unexpected(shown.error());
    for (const Json& view : (*shown)["views"].items()) {
      const std::string& name = view["name"].Text();
      const bool own = keyspace == name || keyspace == name + "--next";
      if (own && view["keyspace"].Text() == keyspace) views.insert(name);
    }
  }
  return views;
}

class ClusterRestore {
 public:
  /// All outlive it.
  ClusterRestore(RestoreSpec spec, AdminSession& session, OpenBackup& backup,
                 const ClusterRestoreOptions& options)
      : spec_(std::move(spec)), session_(session), backup_(backup), options_(options) {}

  /// Takes up the cluster's last restore if that has the same plan.
  Status Plan() {
    COT_ASSIGN(const auto times, ChooseRestoreTimes(backup_.manifest, options_.goal));
    COT_ASSIGN(journal_, ReadRestoreJournal(spec_.cluster));
    plan_ = PlanClusterRestore(backup_.manifest, options_.goal, journal_.times);
    // The step is random, so that two commands that read the same journal get different numbers.
    journal_.run += 1 + session_.world().random().Below(1ULL << 32U);
    const bool known = plan_.id == journal_.plan;
    const bool repeats = known && journal_.stage == Stage::kFinished && spec_.replace;
    resumes_ = known && !repeats;
    if (!resumes_) {
      plan_ = PlanClusterRestore(backup_.manifest, options_.goal, times);
      journal_ = {.run = journal_.run, .plan = plan_.id, .times = times, .begun_s = DateNow()};
    }
    COT_TRY(PlanEffects());
    COT_TRY(PlanUsers());
    if (plan_.cluster.settings.IsNull())
      plan_.shortfalls.emplace_back("The backup has no settings.");
    if (plan_.cluster.users.IsNull()) plan_.shortfalls.emplace_back("The backup has no users.");
    Say(RestorePlanText(plan_));
    Say(EffectsCutText(cut_));
    for (const std::string& warning : cut_.warnings) fmt::print(stderr, "Warning: {}\n", warning);
    for (const std::string& shortfall : plan_.shortfalls)
      fmt::print(stderr, "Warning: {}\n", shortfall);
    if (options_.goal.use_archive && times.limit_ms > journal_.times.limit_ms) {
      fmt::print(stderr,
                 "Warning: the archive has grown to {} since this restore began. Those writes are "
                 "left out.\n",
                 TimeText(times.limit_ms));
    }
    return CheckAccess();
  }

  Status Run() {
    Status done = RunStages();
    if (!done && IsSuperseded()) {
      for (const Step& step : plan_.steps) spec_.pause.Forget(step.keyspace->name);
      return FailUnknown(ErrorCode::kBeingRestored,
                         "Another restore of the cluster has taken over.");
    }
    if (done || journal_.steps_done == 0) return done;
    done.error().outcome = Outcome::kUnknown;  // "not applied" would deny the earlier steps
    fmt::print(stderr, "{} of {} keyspaces are restored.\n", journal_.steps_done,
               plan_.steps.size());
    if (journal_.stage != Stage::kKeyspaces) return done;
    // A saga that found one of its keyspaces missing would fail for good.
    for (const std::string& name : restored_ranges_) spec_.pause.Forget(name);
    // The relay of a database that is yet to be replaced would write to its restored destinations.
    for (const auto& [keyspace, member] : cut_.members) spec_.pause.Forget(keyspace->name);
    fmt::print(
        stderr, "Run the command again to resume.{}\n",
        restored_ranges_.empty() ? "" : " Sagas and views wait for that, for up to an hour.");
    return done;
  }

  ClusterRestoreReport Report() const {
    return {RestorePlanJson(plan_), restored_, journal_.sound && plan_.shortfalls.empty()};
  }

 private:
  using Stage = RestoreJournal::Stage;
  using Step = ClusterRestorePlan::Step;

  /// Moves the time of all range keyspaces to that of the databases with effects.
  Status PlanEffects() {
    using Time = EffectsGoal::Time;
    EffectsGoal goal{options_.goal.use_archive ? Time::kLatest : Time::kEarliest};
    if (options_.goal.at_ms != 0) goal = {Time::kGiven, options_.goal.at_ms};
    if (resumes_) goal = {Time::kResumed, journal_.times.ranges_ms};
    std::vector<const BackedUpKeyspace*> restored;
    restored.reserve(plan_.steps.size());
    for (const Step& step : plan_.steps) restored.push_back(step.keyspace);
    COT_ASSIGN(cut_, ChooseEffectsCut(backup_, restored, goal));
    if (cut_.members.empty()) return Ok();
    journal_.times.ranges_ms = cut_.at_ms;
    plan_ = PlanClusterRestore(backup_.manifest, options_.goal, journal_.times);
    for (Step& step : plan_.steps) {
      if (cut_.members.contains(step.keyspace)) step.until_ms = step.reaches_ms = cut_.at_ms;
    }
    return Ok();
  }

  Status PlanUsers() {
    const BackupManifest& manifest = backup_.manifest;
    if (manifest.users.IsNull() || !options_.goal.use_archive) return Ok();
    if (options_.goal.at_ms != 0) {
      COT_ASSIGN(UsersOfMoment then, UsersAt(manifest, options_.goal.at_ms));
      plan_.cluster.users = std::move(then.users);
      if (!then.uncertainty.empty()) fmt::print(stderr, "Warning: {}\n", then.uncertainty);
      if (!then.shortfall.empty()) plan_.shortfalls.push_back(std::move(then.shortfall));
    } else if (!manifest.user_history.empty() &&
               manifest.user_history.back()["copy"].Text() != manifest.users["copy"].Text()) {
      // An archive of named keyspaces has the newest users only there.
      plan_.cluster.users = manifest.user_history.back();
      plan_.cluster.users.Replace("at_ms", manifest.user_history.back()["until_ms"]);
    }
    return Ok();
  }

  AccessRestore Access() const {
    AccessRestore access{.cluster = spec_.cluster,
                         .manifest = backup_.manifest,
                         .uses_archive = options_.goal.use_archive,
                         .source_had_no_auth = options_.source_had_no_auth,
                         .everything = true,
                         .replace = spec_.replace};
    if (!journal_.has_users && !plan_.cluster.users.IsNull()) access.users = &plan_.cluster.users;
    for (const Step& step : plan_.steps) access.keyspaces.push_back(step.keyspace);
    return access;
  }

  Status CheckAccess() const {
    COT_ASSIGN(const bool affects_clients, CheckAccessRestore(Access()));
    if (!affects_clients || spec_.replace || journal_.steps_done > 0) return Ok();
    // A cluster that is in use must be refused before its clients lose their access.
    for (const Step& step : plan_.steps) {
      COT_TRY(CheckKeyspaceRestore(spec_, session_, backup_, *step.keyspace, step.keyspace->name));
    }
    return Ok();
  }

  /// What protects the data comes before any of it.
  Status RestoreAccess() {
    if (journal_.has_users) return Ok();
    COT_TRY(RestoreRevocations(spec_.cluster, plan_.cluster));
    if (!plan_.cluster.users.IsNull()) {
      COT_ASSIGN(const std::string text, RestoreUsers(Access()));
      Say(text);
    }
    journal_.has_users = true;
    return Save();
  }

  Status RestoreAccessOf(const BackedUpKeyspace& keyspace, bool narrow) const {
    if (plan_.cluster.users.IsNull()) return Ok();
    return RestoreDatabaseAccess(spec_.cluster, plan_.cluster.users, keyspace.name, narrow);
  }

  void Say(const std::string& text) const {
    fmt::print(options_.out, "{}", text);
    std::ignore = std::fflush(options_.out);  // a log must show where a killed command was
  }

  void SayKept(const std::string& name) const {
    Say(fmt::format("An earlier run has restored {}; it is left as it is now.\n", name));
  }

  bool IsSuperseded() const {
    const Result<RestoreJournal> stored = ReadRestoreJournal(spec_.cluster);
    return stored && stored->run > journal_.run;
  }

  Status Save() const { return WriteRestoreJournal(spec_.cluster, journal_); }
  Status Enter(Stage stage) {
    journal_.stage = stage;
    return Save();
  }

  Status RunStages() {
    COT_TRY(Save());
    COT_TRY(RestoreAccess());
    COT_ASSIGN(const Json map, NewestMap(spec_.cluster, "/keyspaces", kChangePatience));
    const std::vector<Json>& existing = map["keyspaces"].items();
    for (std::size_t i = 0; i < plan_.steps.size(); ++i) {
      const std::string& name = plan_.steps[i].keyspace->name;
      const auto there = std::ranges::find_if(
          existing, [&name](const Json& each) { return each["name"].Text() == name; });
      Say(fmt::format("[{}/{}] {}\n", i + 1, plan_.steps.size(), name));
      COT_TRY(RunStep(i, there == existing.end() ? nullptr : &*there));
      restored_.Push(name);
      if (plan_.steps[i].keyspace->declared["partition"].Text() == "range")
        restored_ranges_.push_back(name);
    }
    spec_.pause.End();
    if (journal_.stage == Stage::kKeyspaces) COT_TRY(Enter(Stage::kViewsAndSettings));
    Say(ResumeViews(spec_.cluster, possible_views_));
    if (journal_.stage == Stage::kFinished) {
      Say("An earlier run has restored the users and settings.\n");
      return Ok();
    }
    if (!plan_.cluster.settings.IsNull()) {
      COT_ASSIGN(const std::string text, RestoreSettings(spec_.cluster, plan_.cluster));
      Say(text);
    }
    return Enter(Stage::kFinished);
  }

  /// `there`: the cluster's keyspace of that name; null: none.
  Status RunStep(std::size_t index, const Json* there) {
    const Step& step = plan_.steps[index];
    const BackedUpKeyspace& from = *step.keyspace;
    const bool done = index < journal_.steps_done;
    // A half-built view loses its name when it is complete.
    if (done && there == nullptr && from.name.ends_with("--next")) return Ok();
    const bool kept = there != nullptr && (done || HasStagedShard(*there));
    const bool finished = journal_.stage == Stage::kFinished;
    if (from.declared["partition"].Text() == "range" && (!kept || !finished))
      possible_views_.push_back(from.name);
    if (kept) {
      SayKept(from.name);
      if (journal_.stage == Stage::kKeyspaces) COT_TRY(spec_.pause.Add(from.name));
      if (done) return Ok();
      WarnIfDisplaced(from.name);
      RemoveTree(ScratchDirectoryOf(backup_.manifest, {0, step.until_ms}, options_.scratch));
    } else if (done) {  // it was dropped since
      RestoreSpec spec = spec_;
      spec.before_swap = [&](std::int64_t) { return RestoreAccessOf(from, /*narrow=*/true); };
      COT_TRY(Fill(spec, step, DateNow()));
    } else {
      COT_TRY(FillNext(step, there));
    }
    COT_TRY(RestoreAccessOf(from, /*narrow=*/false));
    if (!done) journal_.filling = false;
    if (!RepairSalvagedSql(spec_.cluster, from, from.name)) journal_.sound = false;
    journal_.steps_done = std::max(journal_.steps_done, index + 1);
    return Save();
  }

  /// The earlier run may have been killed before it could say so.
  void WarnIfDisplaced(const std::string& name) const {
    const std::string displaced =
        keyspace::DisplacedName(static_cast<std::uint64_t>(journal_.staged_shard));
    if (!DeclaredKeyspace(spec_.cluster, displaced)) return;
    fmt::print(stderr,
               "Warning: any writes to '{}' during the restore are in keyspace '{}'. Drop that "
               "when you no longer need it.\n",
               name, displaced);
  }

  bool HasStagedShard(const Json& keyspace) const {
    return journal_.staged_shard != 0 &&
           std::ranges::any_of(keyspace["shards"].items(), [this](const Json& shard) {
             return shard["id"].Int() == journal_.staged_shard;
           });
  }

  /// The first step that is not done, which an earlier run may have begun.
  Status FillNext(const Step& step, const Json* there) {
    const BackedUpKeyspace& from = *step.keyspace;
    RestoreSpec spec = spec_;
    spec.erase_main = spec.replace;
    spec.before_swap = [this, &from](std::int64_t shard) -> Status {
      COT_TRY(RestoreAccessOf(from, /*narrow=*/true));
      journal_.staged_shard = shard;
      return Save();
    };
    if (journal_.filling && there != nullptr) {
      fmt::print(stderr, "Warning: the half-restored '{}' is replaced, with any writes to it.\n",
                 from.name);
      spec.replace = true;
    } else if (!spec.replace && ArchiveModelOf(from.declared) == ArchiveModel::kStreams) {
      COT_ASSIGN(journal_.filling, IsVacant(from.name));
      COT_TRY(Save());
    }
    Status filled = Fill(spec, step, journal_.begun_s);
    if (filled) return filled;
    const ErrorCode code = filled.error().code;
    const bool written = code == ErrorCode::kNotEmpty || code == ErrorCode::kCompacted;
    const bool erases = spec.erase_main && from.name == "main";
    if (written && resumes_ && !erases && there != nullptr && HasImported(step, *there)) {
      SayKept(from.name);
      return spec_.pause.Add(from.name);
    }
    if ((written || code == ErrorCode::kBeingRestored) && !erases && from.name == "main")
      fmt::print(stderr, "Add --replace to discard what 'main' holds.\n");
    // A client has written to it, so only --replace may discard it.
    if (journal_.filling && (written || code == ErrorCode::kDamagedBackup)) {
      journal_.filling = false;
      COT_TRY(Save());
    }
    return filled;
  }

  Result<bool> IsVacant(const std::string& name) const {
    const Result<Json> declared = DeclaredKeyspace(spec_.cluster, name);
    if (!declared && declared.error().code == ErrorCode::kNoKeyspace) return true;
    if (!declared) return std::unexpected(declared.error());
    const BackupCopy copy{.session = session_, .cluster = spec_.cluster};
    COT_ASSIGN(const BackedUpKeyspace held, CopyOut(copy, *declared, nullptr));
    return held.digest().records + held.digest().passing == 0;
  }

  /// A key-value store that has been written to accepts only blocks of the import that it has
  /// completed, and ignores them.
  bool HasImported(const Step& step, const Json& there) const {
    const BackedUpKeyspace& from = *step.keyspace;
    const auto is_store = [](const Json& declared) {
      const std::string& replication = declared["replication"].Text();
      return (replication == "raft" || replication == "primary") &&
             declared["shards"].items().size() == 1 &&
             (declared["partition"].IsNull() || HasRedisModel(declared));
    };
    if (!is_store(from.declared) || !is_store(there)) return false;
    const std::uint64_t id =
        step.until_ms == 0 ? backup_.manifest.id : IdOfPast(backup_.manifest, {0, step.until_ms});
    const BackupCopy copy{.session = session_, .cluster = spec_.cluster};
    BlockSender sender(copy, there, from.name);
    return sender.Send(fmt::format("backup={}", id), storage::EncodeBackupBlock({})).has_value();
  }

  Status Fill(const RestoreSpec& spec, const Step& step, std::int64_t date_s) {
    if (cut_.members.contains(step.keyspace)) {
      COT_ASSIGN(const std::string text, RestoreAtCut(spec, session_, backup_, *step.keyspace,
                                                      step.keyspace->name, cut_, options_.scratch));
      Say(text);
      return Ok();
    }
    COT_ASSIGN(const std::string text,
               RestoreUpTo(spec, session_, backup_, *step.keyspace,
                           {.until = {0, step.until_ms},
                            .scratch = options_.scratch,
                            .revision_date_s = options_.keep_revisions ? 0 : date_s}));
    Say(text);
    return Ok();
  }

  const RestoreSpec spec_;
  AdminSession& session_;
  OpenBackup& backup_;
  const ClusterRestoreOptions& options_;
  RestoreJournal journal_;
  ClusterRestorePlan plan_;
  EffectsCut cut_;
  bool resumes_ = false;
  Json restored_ = Json::Array();
  std::vector<std::string> restored_ranges_;
  std::vector<std::string> possible_views_;
};

}  // namespace

Result<ClusterRestoreReport> RestoreWholeCluster(const RestoreSpec& spec, AdminSession& session,
                                                 OpenBackup& backup,
                                                 const ClusterRestoreOptions& options) {
  ClusterRestore restore(spec, session, backup, options);
  COT_TRY(restore.Plan());
  if (!options.dry_run) COT_TRY(restore.Run());
  return restore.Report();
}

std::string ResumeViews(const ClusterChoice& cluster, const std::vector<std::string>& keyspaces) {
  const Result<std::set<std::string>> views = ViewsAmong(cluster, keyspaces);
  if (!views) {
    fmt::print(stderr,
               "Warning: restored views, if any, are not updated until you run `coterie view "
               "rebuild NAME`. {}\n",
               Describe(views.error()));
    return "";
  }
  std::string text;
  for (const std::string& name : *views) {
    const Result<Json> begun = AskCluster(
        cluster, {.method = "POST", .path = "/views/" + name, .body = "{}"}, kChangePatience);
    if (!begun) {
      fmt::print(
          stderr,
          "Warning: view '{0}' is not updated until you run `coterie view rebuild {0}`. {1}\n",
          name, Describe(begun.error()));
    } else {
      text += fmt::format("View {} is being rebuilt from its sources.\n", name);
    }
  }
  return text;
}

}  // namespace coterie::cli
