// What a transaction reads at a time: pages of a span, up to the first intent that it cannot pass.

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/ranges/intent_walk.h"
#include "model/ranges/layout.h"
#include "model/ranges/live_walk.h"
#include "model/ranges/page_builder.h"
#include "model/ranges/removals.h"
#include "model/ranges/runs.h"
#include "model/ranges/store.h"
#include "storage/nonblocking_read.h"
#include "txn/mutants.h"
#include "txn/only_values.h"
#include "txn/own_versions.h"
#include "txn/routes.h"

namespace coterie::ranges {

using txn::Reply;

namespace {

constexpr std::size_t kRecordsMax = 5000;
/// After a shorter page, a refresh reads the keys again rather than have each write look them up.
constexpr Knob kQuietPageKeysMin("ranges.quiet_page_keys", 256, 2);
constexpr Knob kBlockedKeysMax("ranges.blocked_keys", 100, 2);
constexpr int kListedKeysMax = 1000;  // of a transaction that streams, to be resolved at once
constexpr std::size_t kListedBytesMax = 256u << 10;

std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

Reply Unreadable() {
  Reply reply;
  reply.set_result(Reply::CHANGED);
  return reply;
}

/// The reader has met a version of the time `at`, which it cannot ignore.
Reply RetryLater(const txn::Read& read, std::uint64_t at) {
  Reply reply;
  reply.set_result(Reply::LATER);
  reply.set_at(std::max(read.seen(), at));
  reply.set_seen(read.seen());
  return reply;
}

/// How far a reader gets before it meets an intent that may count at `upto`.
struct Way {
  txn::Span span;
  Reply blocked;      ///< keys: none, or those where it would begin
  bool lost = false;  ///< an intent of the reader no longer has the version that it asks for
};
using KeyedIntents = std::vector<std::pair<std::string, txn::Intent>>;
struct Reader {
  const txn::Id& id;
  const google::protobuf::RepeatedPtrField<txn::Id>& passed;
  std::uint64_t upto;
  bool reverse = false;
  KeyedIntents* own = nullptr;  ///< takes a page of its own intents; null: they are ignored
  std::size_t own_max = 0;
  std::uint64_t own_before = 0;  ///< as Read has it

  bool Ignores(const txn::Id& other) const {
    const auto is_other = [&](const txn::Id& one) { return txn::IsSame(one, other); };
    return is_other(id) || std::ranges::any_of(passed, is_other);
  }
};
Result<Way> WayThrough(const storage::Engine& engine, const Lookups& lookups, const txn::Span& span,
                       const Reader& reader) {
  Way way{.span = span, .blocked = {}};
  if (COT_TXN_MUTANT(kReadPastIntents)) return way;
  const txn::DeleteSpan* const deletion = lookups.span_intents().Find(span, [&](const auto& one) {
    return one.at() <= reader.upto && !reader.Ignores(one.owner().id());
  });
  if (deletion != nullptr && !COT_TXN_MUTANT(kSpanIntentInvisible)) {
    way.blocked =
        SpanIntents::BlockedBy(*deletion, std::max(deletion->span().begin(), span.begin()));
    return way;
  }
  if (!lookups.MayHaveIntents(span)) return way;
  const bool reverse = reader.reverse;
  IntentWalk walk(engine, lookups, span, reverse);
  std::size_t work = 0, bytes = 0;
  while (walk.Next()) {
    const std::string& key = walk.key();
    txn::Intent intent;
    const auto size = static_cast<int>(walk.value().size());
    if (!intent.ParseFromArray(walk.value().data(), size)) return Corrupt("ranges: intent");
    const bool counts = intent.at() <= reader.upto && !reader.Ignores(intent.owner().id());
    if (!way.blocked.keys().empty()) {  // the rest of the same transaction's, to end them at once
      const int most = way.blocked.blocker().streams() ? kListedKeysMax
                                                       : static_cast<int>(kBlockedKeysMax.value());
      if (++work > kRecordsMax || way.blocked.keys_size() == most) return way;
      bytes += key.size();
      if (most == kListedKeysMax && bytes > kListedBytesMax) return way;
      if (counts && txn::IsSame(intent.owner().id(), way.blocked.blocker().id())) {
        way.blocked.add_keys(key);
      }
      continue;
    }
    bool own = reader.own != nullptr && txn::IsSame(intent.owner().id(), reader.id);
    if (own && reader.own_before != 0 && !COT_TXN_MUTANT(kSeesLaterIntents)) {
      way.lost = !txn::UndoVersions(reader.own_before, intent);
      if (way.lost) return way;
    }
    own = own && !intent.undone();
    if (own && reader.own->size() < reader.own_max && bytes < kReadPageBytesMax.value()) {
      bytes += key.size() + intent.value().size();
      intent.clear_older();
      reader.own->emplace_back(key, std::move(intent));
      continue;
    }
    if (!own && !counts && ++work < kRecordsMax) continue;
    const std::string behind = key + '\0';
    reverse ? way.span.set_begin(behind) : way.span.set_end(key);
    const bool at_once = reverse ? behind == span.end() : key == span.begin();
    if (!counts || !at_once) return way;
    way.blocked.set_result(Reply::BLOCKED);
    *way.blocked.mutable_blocker() = intent.owner();
    way.blocked.add_keys(key);
    if (intent.run() != 0) return way;  // one key ends all of a run
  }
  COT_TRY(walk.status());
  return way;
}

/// Lays a reader's own intents over a page, as far as that reaches.
void OverlayOwn(KeyedIntents own, bool reverse, Reply& reply) {
  google::protobuf::RepeatedPtrField<txn::Item> found;
  found.Swap(reply.mutable_items());
  auto next = found.begin();
  for (auto& [key, intent] : own) {
    if (!reply.next().empty() && (key < reply.next()) == reverse) break;
    for (; next != found.end() && next->key() != key && (next->key() < key) != reverse; ++next) {
      *reply.add_items() = std::move(*next);
    }
    if (next != found.end() && next->key() == key) ++next;
    if (intent.removed()) continue;
    txn::Item& item = *reply.add_items();
    item.set_key(std::move(key));
    item.set_value(std::move(*intent.mutable_value()));
  }
  for (; next != found.end(); ++next) *reply.add_items() = std::move(*next);
}

/// Adds the keys that `run` has in `span`. After a page of them, it ends `span` there.
Status ListKeysOfRun(const storage::Engine& stored, const txn::Run& run, txn::KeySpan& span,
                     std::vector<txn::KeySpan>& keys) {
  const std::string begin = std::max(span.begin, run.keys().begin());
  const std::string end(txn::FirstEnd(span.end, run.keys().end()));
  if (begin >= end) return Ok();
  const auto at =
      stored.Iterate(layout::RunKey(run.number(), begin), layout::RunKey(run.number(), end));
  std::size_t bytes = 0;
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    const std::string key(at->key().substr(layout::kRunPrefixBytes));
    if (bytes >= kReadPageBytesMax.value()) {
      span.end = key;
      break;
    }
    bytes += at->key().size() + at->value().size();
    keys.push_back({key, key + '\0'});
  }
  return at->status();
}

/// The reply to a txn::WrittenQuery, for the part of its span that the reader has `reached`.
Result<Reply> ListWritten(WriteTracker& tracker, const storage::Engine& stored, txn::ShardMeta meta,
                          const txn::Read& read, txn::KeySpan reached, Reply reply) {
  // The tracker counts the whole span of a run, which suits only one with more keys than this.
  static constexpr Knob kListedRunKeysMax("ranges.listed_run_keys", 50'000, 16);
  const txn::WrittenQuery query = *txn::DecodeWrittenQuery(read.program());
  std::vector<txn::KeySpan> written;
  for (int i = meta.runs_size(); query.since != 0 && i-- > 0;) {
    const txn::Run& run = meta.runs(i);
    if (run.committed_at() <= query.since || run.records() > kListedRunKeysMax.value()) continue;
    COT_TRY(ListKeysOfRun(stored, run, reached, written));
    meta.mutable_runs()->DeleteSubrange(i, 1);
  }
  txn::WrittenPage page = tracker.Answer(query, reached, meta);
  std::ranges::move(page.spans, std::back_inserter(written));
  page.spans = txn::UnionWithin(std::move(written), reached);
  txn::Item& item = *reply.add_items();
  item.set_key(std::string(txn::kScanned));
  item.set_value(txn::EncodeWrittenPage(page));
  if (reached.end != read.span().end()) reply.set_next(reached.end);
  return reply;
}

}  // namespace

Result<txn::Item> Store::Newest(const std::string& key) const {
  txn::Item item;
  item.set_key(key);
  item.set_since(1);
  item.set_absent(true);
  COT_ASSIGN(const Lookups::Version* const newest, lookups_.Newest(key));
  if (newest->at == HybridTime()) return item;
  item.set_since(newest->at.value);
  item.set_absent(newest->removed);
  item.set_value(newest->value);
  return item;
}

Result<bool> Store::HasStayed(const std::string& key, HybridTime since) const {
  if (tombstones().RemovedAt(key, since) != HybridTime()) return false;
  const std::string prefix = kv::layout::KeyPrefix(key);
  const std::string unchanged = layout::VersionKey(key, since);
  const auto at = engine_->Iterate(prefix, kv::layout::AfterVersions(prefix));
  at->SeekToFirst();
  if (!at->Valid() && at->status()) return false;
  for (std::size_t steps = 0; at->Valid() && at->key() < unchanged; at->Next(), ++steps) {
    const auto version = layout::ParseVersion(at->value());
    if (!version) return Corrupt("ranges: version");
    if (version->removed || steps > kRecordsMax) return false;
  }
  COT_TRY(at->status());
  return true;
}

Result<std::uint64_t> Store::LastWritten(const std::string& key) const {
  COT_ASSIGN(const Lookups::Version* const newest, lookups_.Newest(key));
  return std::max<std::uint64_t>(newest->at.value, 1);
}

Result<bool> Store::ReadOne(const txn::Span& span, std::uint64_t at, Reply& reply) const {
  const bool one = span.end().size() == span.begin().size() + 1 && span.end().back() == '\0' &&
                   span.end().starts_with(span.begin());
  if (!one || HybridTime(at) < history_begin() || COT_TXN_MUTANT(kReadPastIntents)) return false;
  COT_ASSIGN(const auto intent, IntentOn(span.begin()));
  if (intent) return false;
  COT_ASSIGN(const Lookups::Version* const newest, lookups_.Newest(span.begin()));
  if (newest->at.value > at) return false;
  reply.set_at(at);
  if (newest->removed) return true;
  txn::Item& item = *reply.add_items();
  item.set_key(span.begin());
  item.set_value(newest->value);
  return true;
}

Result<Reply> Store::ListIntents(const txn::Id& id, const txn::Span& span,
                                 std::uint64_t written_from) const {
  Reply reply;
  span_intents().Visit(span, [&](std::string_view key, const txn::Intent& intent) {
    if (written_from == 0 && reply.keys().empty() && txn::IsSame(intent.owner().id(), id))
      reply.add_keys(std::string(key));
    return true;
  });
  // A split may take a part of the span intent away before the Resolve, so it is listed again.
  if (!reply.keys().empty()) {
    reply.set_next(span.begin());
    return reply;
  }
  IntentWalk walk(*engine_, lookups_, span, /*reverse=*/false);
  std::size_t work = 0, bytes = 0;
  google::protobuf::Arena arena;
  txn::Intent& intent = *google::protobuf::Arena::CreateMessage<txn::Intent>(&arena);
  for (; walk.Next(); ++work) {
    std::string key = walk.key();
    // Values count, since resolving copies them.
    if (work == kRecordsMax || reply.keys_size() == kListedKeysMax || bytes >= kListedBytesMax) {
      reply.set_next(std::move(key));
      return reply;
    }
    const auto size = static_cast<int>(walk.value().size());
    if (!intent.ParseFromArray(walk.value().data(), size)) return Corrupt("ranges: intent");
    bytes += key.size() + walk.value().size();
    if (!txn::IsSame(intent.owner().id(), id) || intent.number() < written_from) continue;
    // One key ends all of a run, so the next page begins there and finds only what is in none.
    const bool ends_run = written_from == 0 && intent.run() != 0;
    if (ends_run) reply.set_next(key);
    reply.add_keys(std::move(key));
    if (ends_run) return reply;
    if (written_from != 0) reply.set_writer(intent.writer());
  }
  COT_TRY(walk.status());
  return reply;
}

Result<Reply> Store::Read(const txn::Read& read) const {
  if (!read.list().empty()) return ReadList(read);
  if (!read.own()) return ReadVersions(read, nullptr);
  OwnIntents own;
  COT_ASSIGN(Reply reply, ReadVersions(read, &own));
  if (reply.result() == Reply::DONE) OverlayOwn(std::move(own), read.reverse(), reply);
  return reply;
}

Result<Reply> Store::ReadVersions(const txn::Read& read, OwnIntents* own) const {
  COT_ASSERT(engine_ != nullptr && read.at() != 0 && read.seen() != 0);
  Reply reply;
  reply.set_at(read.at());
  reply.set_seen(read.seen());
  if (HybridTime(read.at()) < history_begin()) {
    reply.set_result(Reply::CHANGED);
    return reply;
  }
  COT_ASSIGN(const bool one, ReadOne(read.span(), read.at(), reply));
  if (one) return reply;
  // Who reads the past does not ask for what was written since.
  const std::uint64_t seen = read.past() ? 0 : read.seen();
  const std::uint64_t upto = std::max(read.at(), seen);
  const bool reverse = read.reverse();
  const std::size_t own_max = read.limit() == 0 ? kReadPageItemsMax.value() : read.limit();
  const Reader reader{read.id(), read.passed(), upto, reverse, own, own_max, read.own_before()};
  COT_ASSIGN(const txn::Span reach,
             LimitUndoneRecords(*stored_, meta_, read.span(), reverse, kReadPageStepsMax.value()));
  COT_ASSIGN(const Way way, WayThrough(*engine_, lookups_, reach, reader));
  if (way.lost) return Unreadable();
  if (!way.blocked.keys().empty()) return way.blocked;
  if (txn::DecodeWrittenQuery(read.program())) {
    return ListWritten(tracker_, *stored_, meta_, read, {way.span.begin(), way.span.end()},
                       std::move(reply));
  }
  Removals removals(lookups_, read, HybridTime(upto));
  PageBuilder page(read, scan_page_bytes_, reply);
  LiveWalk walk(*engine_, lookups_.dead_spans(), way.span,
                {.times = {.at = HybridTime(read.at()),
                           .upto = HybridTime(upto + meta_.moved()),
                           .seen = HybridTime(seen)},
                 .reverse = reverse,
                 .removals = removals.any() ? &removals : nullptr,
                 .work_max = page.work_max()});
  page.Fill(walk);
  if (walk.conflict() != HybridTime()) return RetryLater(read, walk.conflict().value);
  // A scan that began its page again after each cache miss would read cold rows several times.
  if (!walk.status() && page.is_long() && page.rows() > 0 && storage::CacheMissed()) {
    storage::ReadAttempts::Current()->ForgiveMiss();
  } else {
    COT_TRY(walk.status());
  }
  reply.set_skipped(walk.skipped());
  const std::string reached = walk.Reached();
  if (reached != (reverse ? read.span().begin() : read.span().end())) reply.set_next(reached);
  // A long page that has passed no later version spares the reader's refresh a second scan.
  if (page.is_long() && !walk.passed_changes() && page.rows() >= kQuietPageKeysMin.value()) {
    txn::Span quiet = way.span;
    quiet.set_end(reached);
    if (!reached.empty()) lookups_.quiet_spans().Add(quiet, HybridTime(read.at()));
  }
  return reply;
}

Result<Reply> Store::Refresh(const txn::Refresh& refresh) const {
  COT_ASSERT(engine_ != nullptr);
  if (refresh.purpose() == txn::Refresh::CLAIM) return Claim(refresh);
  Reply reply;
  if (HybridTime(refresh.after()) < history_begin()) {
    reply.set_result(Reply::CHANGED);
    return reply;
  }
  const Reader reader{refresh.id(), refresh.passed(), refresh.upto()};
  COT_ASSIGN(const txn::Span reach,
             LimitUndoneRecords(*stored_, meta_, refresh.span(), /*reverse=*/false, kRecordsMax));
  COT_ASSIGN(const Way way, WayThrough(*engine_, lookups_, reach, reader));
  if (!way.blocked.keys().empty()) return way.blocked;
  if (tombstones().Any(refresh.span(), HybridTime(refresh.after()), HybridTime(refresh.upto()))) {
    reply.set_result(Reply::CHANGED);
    return reply;
  }
  txn::Span rest = way.span;
  const bool bounded = !rest.end().empty();
  if (bounded) lookups_.quiet_spans().TrimKnown(HybridTime(refresh.after()), false, rest);
  // Nothing in the whole shard is newer, or nothing in the span.
  if (meta_.newest() <= refresh.after() || (bounded && rest.begin() >= rest.end())) {
    if (way.span.end() != refresh.span().end()) reply.set_next(way.span.end());
    return reply;
  }
  // To a read at the earlier time, each version up to the later one is a conflict.
  const ReadTimes times{.at = HybridTime(refresh.after()),
                        .upto = HybridTime(refresh.upto()),
                        .seen = HybridTime(UINT64_MAX)};
  LiveWalk walk(*engine_, lookups_.dead_spans(), rest, {.times = times, .work_max = kRecordsMax});
  for (std::size_t keys = 0; keys + walk.work() < kRecordsMax && walk.Next(); ++keys)
    walk.VisitBlock([&keys](auto /*value*/, auto /*key*/) { return ++keys < kRecordsMax; });
  if (walk.conflict() != HybridTime()) return Unreadable();
  COT_TRY(walk.status());
  reply.set_skipped(walk.skipped());
  const std::string reached = walk.Reached();
  if (reached != refresh.span().end()) reply.set_next(reached);
  return reply;
}

}  // namespace coterie::ranges
