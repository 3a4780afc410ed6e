#include "sql/views/worker.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/knob.h"
#include "node/host/per_reactor.h"
#include "resilience/backoff.h"
#include "service/relay/relay_client.h"
#include "service/views/rows.h"
#include "sql/mutants.h"
#include "sql/views/define.h"
#include "sql/views/folding.h"
#include "sql/views/outbox.h"
#include "sql/views/outbox_log.h"

namespace coterie::sql {

using node::RangeTransaction;
using runtime::Task;

namespace {

constexpr Duration kWait = 1s;
constexpr Duration kWriteWithin = 10s;
constexpr Duration kLookAgain = 50ms;  // whether it can take its place
/// Where nothing changes it is noted this often how far that is true: history is kept for longer.
constexpr Duration kNoteAgain = 20s;
constexpr Knob kChangesAtOnce("views.batch_changes", 5000, 4);
/// Rows may be as large as what they are made from, and are written in one transaction.
constexpr Knob kBytesAtOnce("views.batch_bytes", 4u << 20, 1024);
/// A transaction of up to 1,000 keys is one write; each key of a larger one is written twice.
constexpr Knob kKeysAtOnce("views.batch_keys", 900, 4);
constexpr Knob kChangesOfTurn("views.turn_changes", 200);
constexpr std::size_t kExtentsMax = 10'000;
/// Of one moment: what is more is not taken change by change, but with all that there is.
constexpr std::size_t kMomentMax = 100'000;

/// Only what there is now can tell it more.
bool NeedsAnew(ErrorCode code) {
  return code == ErrorCode::kFeedBehind || code == ErrorCode::kFeedPosition ||
         code == ErrorCode::kTooLarge || code == ErrorCode::kTooManyOperations;
}

struct Step {
  std::string key;     // of how far it is
  std::string before;  // as that was
  std::string after;
  const Joining* joining = nullptr;
  std::span<const relay::EffectBuffer::Row> effects{};  // of an outbox
};

/// A view's groups in its own keyspace.
class KeptGroups final : public GroupStore {
 public:
  explicit KeptGroups(RangeTransaction& transaction) : transaction_(transaction) {}
  Task<Result<Values>> GetMany(std::vector<std::string> keys) override {
    return transaction_.GetMany(std::move(keys));
  }
  Task<Result<std::vector<txn::ScanPage>>> ScanMany(std::vector<txn::ScanPart> parts) override {
    return transaction_.ScanMany(std::move(parts));
  }
  Status Put(std::string key, std::string value) override {
    return transaction_.Put(std::move(key), std::move(value));
  }
  Status Remove(std::string key) override { return transaction_.Remove(std::move(key)); }

 private:
  RangeTransaction& transaction_;
};

Status WriteRows(RangeTransaction& transaction, const Folding& folding) {
  for (const auto& [key, row] : folding.rows()) {
    std::optional<std::string> json = folding.JsonOf(row);
    COT_TRY(json ? transaction.Put(row.place, std::move(*json)) : transaction.Remove(row.place));
  }
  return Ok();
}

/// `folding` null: no row changes.
Task<Status> WriteStep(RangeTransaction* transaction, const Step* step, Folding* folding) {
  KeptGroups groups(*transaction);
  auto written =
      folding != nullptr ? folding->Write(&groups, step->key) : transaction->Get(step->key);
  COT_CO_ASSIGN(const auto stored, co_await std::move(written));
  if (stored != step->before) co_return Fail(ErrorCode::kStaleEpoch, "another node was faster");
  if (folding != nullptr) COT_CO_TRY(WriteRows(*transaction, *folding));
  if (step->joining != nullptr) COT_CO_TRY(step->joining->Write(*transaction));
  if (!step->effects.empty()) transaction->AllowLargeValues();
  for (const auto& [key, value] : step->effects) COT_CO_TRY(transaction->Put(key, value));
  co_return transaction->Put(step->key, step->after);
}

/// As it was when the view was made.
void Reset(view::Progress* progress, bool clearing) {
  const std::uint64_t shard = progress->shard();
  progress->Clear();
  progress->set_shard(shard);
  progress->set_clearing(clearing);
}

/// From then on nobody takes anything, nor does it take its place.
Task<Status> BeginClearing(RangeTransaction* transaction) {
  node::ViewState view;
  COT_CO_TRY(co_await node::ReadView(transaction, &view));
  for (view::Progress& one : view.progress) Reset(&one, /*clearing=*/true);
  co_return node::WriteProgress(*transaction, view);
}

/// Error kStaleEpoch: another node has removed everything, and goes on already.
Task<Status> CheckClearing(RangeTransaction* transaction) {
  node::ViewState view;
  COT_CO_TRY(co_await node::ReadView(transaction, &view));
  if (std::ranges::all_of(view.progress, &view::Progress::clearing)) co_return Ok();
  co_return Fail(ErrorCode::kStaleEpoch, "another node was faster");
}

/// `*next`: the key to go on with; "": that was all. It may run several times.
Task<Status> RemoveSome(RangeTransaction* transaction, std::string from, std::string to,
                        std::string* next) {
  COT_CO_TRY(co_await CheckClearing(transaction));
  txn::ScanPart part{.begin = std::move(from), .end = std::move(to)};
  COT_CO_ASSIGN(const txn::ScanPage page, co_await transaction->ScanSome(std::move(part)));
  for (const txn::Item& item : page.items) COT_CO_TRY(transaction->Remove(item.key()));
  *next = page.next;
  co_return Ok();
}

Task<Status> EndClearing(RangeTransaction* transaction, const node::ViewState* view) {
  COT_CO_TRY(co_await CheckClearing(transaction));
  COT_CO_TRY(node::WriteProgress(*transaction, *view));
  co_return transaction->Put(node::view_rows::Definition(), view->definition.SerializeAsString());
}

Error ErrorOf(const SqlError& error) {
  return {ErrorCode::kCorruptState, Outcome::kNotApplied, error.message};
}

std::size_t ReactorOf(const node::ViewHost& host) {
  const node::ShardLocator* const locator = host.directory->locator();
  return locator == nullptr ? 0 : locator->index();
}

/// Only the first reactor can change which views there are. `work` owns what it uses.
Task<Status> RunOnFirstReactor(node::ViewHost host, std::function<Task<Status>()> work) {
  if (ReactorOf(host) == 0) co_return co_await work();
  auto run = [work](const node::Reactor&) { return work(); };
  co_return co_await host.directory->locator()->Ask<void>(0, Instant::max(), std::move(run));
}

}  // namespace

ViewWorker::ViewWorker(node::ViewControl control, node::ViewHost host, std::string keyspace)
    : world_(*host.world),
      control_(control),
      host_(host),
      steps_(node::WorkCounter(world_, ReactorOf(host), "view")),
      keyspace_(std::move(keyspace)),
      changed_(world_.executor()) {}

Duration ViewWorker::behind() const {
  Duration most{};
  for (const std::optional<Instant>& since : behind_since_) {
    if (since) most = std::max(most, world_.Now() - *since);
  }
  return most;
}

Task<void> ViewWorker::Run() {
  resilience::Backoff backoff(resilience::kBackgroundRetry);
  for (;; co_await runtime::Sleep(world_.executor(), backoff.Next())) {
    auto view = co_await node::FindView(host_, keyspace_, world_.Now() + kWriteWithin);
    if (!view) continue;
    view_ = std::move(*view);
    const bool building = keyspace_ != view_.definition.name();
    const std::size_t count = view_.progress.size();
    behind_since_.assign(count, std::nullopt);
    written_.assign(count, Instant());
    begins_anew_ = IsOutdatedView(view_.definition);
    for (std::size_t i = 0; i < count && !begins_anew_; ++i) following_.Spawn(Follow(i));
    if (building && !begins_anew_) following_.Spawn(TakePlace());
    while (!begins_anew_) co_await changed_.Wait();
    following_.Cancel();
    const Status begun = co_await BeginAnew(building);
    if (begun) {
      backoff.Reset();
    } else {
      world_.log().Warn("view", "{}: {}", keyspace_, DescribeCode(begun.error().code));
    }
    const node::Directory& directory = *host_.directory;
    const std::string next = node::BuildingNameOf(view_.definition.name());
    while (!building && directory.map()->Find(next) != nullptr) {
      co_await directory.changed().Wait();
    }
  }
}

Task<void> ViewWorker::Follow(std::size_t source) {
  runtime::Job job(world_, {.kind = runtime::JobKind::kBackfill,
                            .subject = fmt::format("view {} from {}", keyspace_,
                                                   view_.definition.from(static_cast<int>(source))),
                            .urgent_backlog = kChangesAtOnce.value()});
  job.Idle({});
  if (!view_.progress[source].built()) co_await job.Pace({.backlog = 1});
  for (;;) {
    const Status done = co_await FollowOnce(source, &job);
    // It is not stalled while a restore runs, or another worker does its work.
    if (done.error().code == ErrorCode::kBeingRestored ||
        done.error().code == ErrorCode::kStaleEpoch)
      job.Idle({});
    co_await job.Retry(done.error());
    const auto view = co_await node::FindView(host_, keyspace_, world_.Now() + kWriteWithin);
    if (!view || view->progress.size() <= source) continue;
    const view::Progress& stored = view->progress[source];
    // Another node that is further may be able to go on.
    const bool newest = stored.SerializeAsString() == view_.progress[source].SerializeAsString();
    view_.progress[source] = stored;
    if (done.error().code == ErrorCode::kBadBatch) {  // an outbox waits until its stream takes it
      world_.log().Warn("view", "{}: {}", keyspace_, done.error().message);
      co_await runtime::Sleep(world_.executor(), kNoteAgain);
    }
    if (!newest || !NeedsAnew(done.error().code)) continue;
    world_.log().Warn("view", "{} is built anew: {}", keyspace_, DescribeCode(done.error().code));
    if (done.error().code == ErrorCode::kFeedPosition) co_await ForgetHowFar(source);
    begins_anew_ = true;
    changed_.NotifyAll();
    co_return;
  }
}

Task<void> ViewWorker::ForgetHowFar(std::size_t source) {
  view::Progress after = view_.progress[source];
  after.set_at(0);
  const Step step{.key = node::view_rows::Progress(source),
                  .before = view_.progress[source].SerializeAsString(),
                  .after = after.SerializeAsString()};
  const auto write = [&step](RangeTransaction& t) { return WriteStep(&t, &step, nullptr); };
  node::Ranges& ranges = *host_.directory->ranges();
  (void)co_await ranges.Run(keyspace_, write, world_.Now() + kWriteWithin);
}

bool ViewWorker::IsReplaced(const view::Progress& progress) const {
  const ShardId successor(progress.successor());
  return successor != ShardId() && host_.directory->map()->FindShard(successor) != nullptr;
}

Task<Status> ViewWorker::FollowOnce(std::size_t source, runtime::Job* job) {
  const view::Definition& definition = view_.definition;
  const view::Progress& progress = view_.progress[source];
  if (IsReplaced(progress)) co_return Fail(ErrorCode::kStaleEpoch, "another takes its place");
  if (progress.clearing()) co_return Fail(ErrorCode::kFeedPosition, "it was to begin anew");
  extents_.clear();  // others may have gone on with it
  auto query = ViewQuery::Open(world_, *host_.directory->ranges(), definition);
  if (!query) co_return std::unexpected(ErrorOf(query.error()));
  COT_CO_ASSIGN(const std::unique_ptr<RowSource> rows,
                OpenRows(host_, definition, static_cast<int>(source), progress.position()));
  runtime::MemoryCharge charge = world_.memory().Charge(runtime::MemoryConsumer::kBackground);
  // An outbox's feed takes the request for a page to mean that the last one is published.
  const std::size_t changes_max = IsTableOutbox(definition) ? 1 : kChangesAtOnce.value();
  for (Batch batch;;) {
    charge.Resize(batch.bytes);
    // What waits for the rest of its moment has that soon.
    const bool waits = batch.changes.empty() && progress.built();
    const Instant now = world_.Now();
    COT_CO_ASSIGN(RowPage page, co_await rows->Next(waits ? now + kWait : now));
    // A half-restored source would make the view, or an outbox's stream, show a state that never
    // existed.
    const auto restoring = [this](const std::string& name) {
      return host_.directory->control().IsBeingRestored(name);
    };
    if (restoring(keyspace_) || std::ranges::any_of(definition.from(), restoring))
      co_return Fail(ErrorCode::kBeingRestored);
    batch.quiet = batch.quiet && page.quiet;
    if (!page.changes.empty() && !behind_since_[source]) behind_since_[source] = world_.Now();
    std::ranges::move(page.changes, std::back_inserter(batch.changes));
    if (page.scanning) {
      batch.apart = batch.changes.size();
      batch.apart_at = page.at;
    }
    batch.bytes += page.bytes;
    co_await runtime::Yield(world_.executor());
    const bool full = batch.changes.size() >= changes_max || batch.bytes >= kBytesAtOnce.value();
    if (page.more && !full) continue;
    Cut cut = CutOf(batch, page);
    if (cut.count == 0 && !batch.changes.empty()) {
      if (batch.changes.size() > kMomentMax) {
        co_return Fail(
            ErrorCode::kTooLarge,
            fmt::format("A view can apply at most {} changes of one transaction.", kMomentMax));
      }
      continue;
    }
    const bool all = cut.all;
    const std::size_t count = cut.count;
    COT_CO_TRY(co_await TakeAll(source, query->get(), &batch, std::move(cut)));
    batch.quiet = batch.changes.empty();
    batch.bytes = 0;
    if (all) behind_since_[source].reset();
    // How much is left is not known, so the backlog is one more batch.
    runtime::JobProgress step{.done = count, .backlog = all ? 0 : std::max<std::size_t>(count, 1)};
    // Only a view that is being built waits for the scheduler: readers wait for one that follows.
    if (progress.built()) {
      job->Idle(std::move(step));
    } else {
      step.position = fmt::format("change {}", progress.changes());
      co_await job->Pace(std::move(step));
    }
  }
}

ViewWorker::Cut ViewWorker::CutOf(const Batch& batch, const RowPage& page) {
  const std::vector<RowChange>& changes = batch.changes;
  if (page.whole || changes.empty()) {
    return {.count = changes.size(), .next = page.next, .at = page.at, .all = !page.more};
  }
  std::size_t count = changes.size();
  while (count > 0 && changes[count - 1].moment == changes.back().moment) --count;
  if (count == 0) return {};
  return {.count = count, .next = changes[count - 1].position, .at = changes[count - 1].at};
}

Task<Status> ViewWorker::TakeAll(std::size_t source, ViewQuery* query, Batch* batch, Cut cut) {
  for (Cut taken;; cut.count -= taken.count) {
    taken = cut;
    COT_CO_TRY(co_await Take(source, query, batch, &taken));
    batch->changes.erase(batch->changes.begin(),
                         batch->changes.begin() + static_cast<std::ptrdiff_t>(taken.count));
    batch->apart -= std::min(batch->apart, taken.count);
    if (taken.count == cut.count) co_return Ok();
  }
}

Task<Status> ViewWorker::FoldIn(const Batch* batch, Cut* cut, Joining* joining, Folding* folding,
                                view::Progress* after) {
  const std::uint64_t failed = after->failed();
  std::size_t folded = 0;
  std::vector<RowChange> paired;
  for (std::size_t i = 0; i < cut->count; ++i) {
    const RowChange& change = batch->changes[i];
    if (joining != nullptr && i % kChangesOfTurn.value() == 0) {
      const std::span next(&change, std::min(kChangesOfTurn.value(), cut->count - i));
      COT_CO_TRY(co_await joining->Prepare(next, world_.Now() + kWriteWithin));
    }
    if (joining != nullptr) {
      COT_CO_ASSIGN(paired, co_await joining->Apply(&change));
    }
    using Rows = std::span<const RowChange>;
    for (const RowChange& row : joining != nullptr ? Rows(paired) : Rows(&change, 1)) {
      if (!folding->Add(row)) {
        after->set_failed(after->failed() + 1);
        if (after->failed() == failed + 1) {
          const SqlError why = co_await folding->Explain(&row);
          after->set_failure(fmt::format("{}: {} {}", row.key, why.state, why.message));
        }
      }
      if (++folded % kChangesOfTurn.value() == 0) co_await runtime::Yield(world_.executor());
    }
    const std::size_t keys = folding->keys() + (joining != nullptr ? joining->keys() : 0);
    if (keys >= kKeysAtOnce.value() && i < batch->apart && i + 1 < cut->count) {
      *cut = {.count = i + 1, .next = change.position, .at = batch->apart_at};
    }
  }
  co_return Ok();
}

Task<Status> ViewWorker::Take(std::size_t source, ViewQuery* query, const Batch* batch, Cut* cut) {
  view::Progress& progress = view_.progress[source];
  // A new view replaces the old one only when it is as far, even if its own tables are idle.
  const bool building = keyspace_ != view_.definition.name();
  const bool noted = world_.Now() < written_[source] + (building ? kWait : kNoteAgain);
  if (batch->quiet && noted && (progress.built() || !cut->all)) co_return Ok();
  Folding folding(*query, IsAppendOnly(view_.definition), extents_);
  view::Progress after = progress;
  std::optional<Joining> joining;
  if (query->select().join) {
    // If another node has gone on meanwhile, what is read here is of no use, and not written.
    COT_CO_ASSIGN(auto kept, host_.directory->ranges()->Begin(
                                 keyspace_, {.isolation = txn::Isolation::kSnapshot},
                                 world_.Now() + kWriteWithin));
    joining.emplace(*query, view_.definition, std::move(kept));
  }
  Joining* const joins = joining ? &*joining : nullptr;
  const auto changes = std::span(batch->changes).first(cut->count);
  std::vector<relay::EffectBuffer::Row> effects;
  if (view_.definition.mode() == view::Definition::OUTBOX) {
    COT_CO_ASSIGN(effects, co_await Publish(host_, keyspace_, query, changes, &after));
  } else {
    COT_CO_TRY(co_await FoldIn(batch, cut, joins, &folding, &after));
  }
  after.set_position(cut->next);
  after.set_at(cut->at);
  after.set_built(progress.built() || cut->all);
  after.set_successor(0);
  after.set_changes(progress.changes() + cut->count);
  const Step step{.key = node::view_rows::Progress(source),
                  .before = progress.SerializeAsString(),
                  .after = after.SerializeAsString(),
                  .joining = joins,
                  .effects = effects};
  if (COT_SQL_MUTANT(kPositionApart)) {
    const Step nowhere{.key = step.key, .before = step.before, .after = step.before};
    const auto write = [&](RangeTransaction& t) { return WriteStep(&t, &nowhere, &folding); };
    COT_CO_TRY(co_await Write(write));
    co_await runtime::Sleep(world_.executor(), 1ms);
  }
  Folding* const first = COT_SQL_MUTANT(kPositionApart) ? nullptr : &folding;
  const auto write = [&](RangeTransaction& t) { return WriteStep(&t, &step, first); };
  COT_CO_TRY(co_await Write(write));
  if (!effects.empty()) host_.relay->NoteCommit(keyspace_, 0);
  progress = std::move(after);
  if (view_.definition.from_size() == 1) {
    if (extents_.size() > kExtentsMax) extents_.clear();
    for (const auto& [begin, extent] : folding.extents()) extents_[begin] = extent;
  }
  written_[source] = world_.Now();
  steps_.Add();
  world_.metrics().counter(Metric::kViewChanges, {view_.definition.name()}).Add(cut->count);
  co_return Ok();
}

/// What is read here changes only together with the progress, which is written as well. So of a
/// single keyspace a snapshot will do, and the view's readers, who make a serializable transaction
/// look at all that again, are in nobody's way.
Task<Status> ViewWorker::Write(node::Ranges::Body body) {
  node::Ranges& ranges = *host_.directory->ranges();
  const auto isolation =
      view_.definition.from_size() == 1 ? txn::Isolation::kSnapshot : txn::Isolation::kSerializable;
  const auto done =
      co_await ranges.Run(keyspace_, std::move(body), world_.Now() + kWriteWithin, isolation);
  co_return done ? Ok() : Status(std::unexpected(done.error()));
}

Task<void> ViewWorker::TakePlace() {
  for (resilience::Backoff backoff(resilience::kBackgroundRetry);;) {
    co_await runtime::Sleep(world_.executor(), kLookAgain);
    if (!std::ranges::all_of(view_.progress, &view::Progress::built)) continue;
    const Status stopped = co_await StopReplacedInsertLog(host_, view_.definition);
    if (!stopped) {
      world_.log().Warn("view", "{}: an insert log of the replaced view may keep growing: {}",
                        keyspace_, Describe(stopped.error()));
    }
    auto rename = [control = control_, name = keyspace_, deadline = world_.Now() + kWriteWithin] {
      return node::TakePlace(control, name, deadline);
    };
    const Status done = co_await RunOnFirstReactor(host_, std::move(rename));
    if (done) co_return;
    if (done.error().code == ErrorCode::kViewBehind) continue;
    world_.log().Warn("view", "{}: {}", keyspace_, Describe(done.error()));
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
}

Task<Status> ViewWorker::BeginAnew(bool building) {
  COT_CO_ASSIGN(view_.definition, co_await RedefineView(host_, view_.definition));
  if (building) co_return co_await Clear();
  auto begin = [control = control_, definition = view_.definition,
                deadline = world_.Now() + kWriteWithin] {
    return node::BeginView(control, definition, deadline);
  };
  co_return co_await RunOnFirstReactor(host_, std::move(begin));
}

Task<Status> ViewWorker::Clear() {
  node::Ranges& ranges = *host_.directory->ranges();
  const std::string progress = node::view_rows::Progress(0);
  const auto mark = [](RangeTransaction& t) { return BeginClearing(&t); };
  COT_CO_TRY(co_await ranges.Run(keyspace_, mark, world_.Now() + kWriteWithin));
  for (const auto& [begin, end] : {std::pair(std::string("\1"), std::string()),
                                   std::pair(node::view_rows::Group(""), progress)}) {
    for (std::string from = begin; !from.empty();) {
      std::string next;
      const auto remove = [&](RangeTransaction& t) { return RemoveSome(&t, from, end, &next); };
      COT_CO_TRY(co_await ranges.Run(keyspace_, remove, world_.Now() + kWriteWithin));
      from = std::move(next);
    }
  }
  for (view::Progress& one : view_.progress) Reset(&one, /*clearing=*/false);
  const auto write = [this](RangeTransaction& t) { return EndClearing(&t, &view_); };
  COT_CO_TRY(co_await ranges.Run(keyspace_, write, world_.Now() + kWriteWithin));
  co_return Ok();
}

}  // namespace coterie::sql
