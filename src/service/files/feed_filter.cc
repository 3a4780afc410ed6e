#include "service/files/feed_filter.h"

#include <simdjson.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "access/file_grants.h"
#include "base/coding.h"
#include "base/text.h"
#include "json/writer.h"
#include "model/files/rows.h"
#include "service/files/bucket_history.h"
#include "service/files/caller.h"
#include "service/files/service.h"

namespace coterie::files {
namespace {

/// Of several, the least applies.
enum class EventAccess : std::uint8_t { kDenied, kUnknown, kAllowed };

struct ChangedEntry {
  std::string parent;  ///< in hex; "": the bucket is flat, and `name` is the key
  std::string name;
  std::uint64_t modified_ms = 0;  ///< only with a parent
};

Result<ChangedEntry> EntryOfEvent(const feed::Change& change) {
  simdjson::dom::parser parser;
  const auto value = parser.parse(change.has_after() ? change.after() : change.before());
  std::string_view parent;
  std::string_view name;
  std::uint64_t modified_ms = 0;
  if (value["key"].get(name) != simdjson::SUCCESS &&
      (value["parent"].get(parent) != simdjson::SUCCESS ||
       value["name"].get(name) != simdjson::SUCCESS ||
       value["modified_ms"].get(modified_ms) != simdjson::SUCCESS))
    return Fail(ErrorCode::kInvalidArgument, "The key of a changed object cannot be read.");
  return ChangedEntry{std::string(parent), std::string(name), modified_ms};
}

bool TestsPrefix(const PolicyCondition& condition) { return condition.key() == "s3:prefix"; }

/// The bucket as if all conditions on the prefix turned out in favor of the client, or against it.
Bucket WithPrefixAssumed(Bucket bucket, bool favorable) {
  for (PolicyStatement& statement : std::exchange(*bucket.mutable_policy(), {})) {
    if (statement.deny() == favorable && std::ranges::any_of(statement.conditions(), TestsPrefix))
      continue;
    for (PolicyCondition& condition : std::exchange(*statement.mutable_conditions(), {})) {
      if (!TestsPrefix(condition)) *statement.add_conditions() = std::move(condition);
    }
    *bucket.add_policy() = std::move(statement);
  }
  return bucket;
}

EventAccess AccessByPolicy(const Caller& caller, const Bucket& bucket, const ChangedEntry& entry) {
  using enum EventAccess;
  if (entry.parent == Hex(bucket.root()))
    return caller.May(kListBucket, bucket, entry.name, nullptr) ? kAllowed : kDenied;
  // A directory does not record its parent, so the path of a deeper entry is unknown.
  if (caller.May(kListBucket, WithPrefixAssumed(bucket, false), "", nullptr)) return kAllowed;
  return caller.May(kListBucket, WithPrefixAssumed(bucket, true), "", nullptr) ? kUnknown : kDenied;
}

/// An event has neither the path of its entry nor the permissions along it. HDFS reports changes
/// only to its superusers.
EventAccess AccessToEntry(const Caller& caller, const Bucket& bucket, const ChangedEntry& entry) {
  const bool is_open =
      bucket.root().empty() || bucket.world_readable() || caller.IsSuperuser(bucket);
  return std::min(AccessByPolicy(caller, bucket, entry),
                  is_open ? EventAccess::kAllowed : EventAccess::kUnknown);
}

/// Whether the entry could be left over from a recursive delete under another policy, or in a
/// deleted bucket of the same name.
bool MayBeLeftOver(const feed::Change& change, const ChangedEntry& entry,
                   const std::optional<Bucket>& bucket) {
  constexpr std::uint64_t kClockSkewMaxMs = 10'000;
  if (entry.parent.empty() || (change.has_after() && !change.scanned())) return false;
  if (!bucket || bucket->root().empty()) return true;
  const std::uint64_t since_ms = std::max(bucket->created_ms(), bucket->policy_changed_ms());
  return entry.parent != Hex(bucket->root()) && entry.modified_ms < since_ms + kClockSkewMaxMs;
}

/// Decides about the events that one page has for one bucket name, in their order.
class BucketEventFilter {
 public:
  BucketEventFilter(Service& service, const Caller& caller, std::string name,
                    std::uint64_t page_end)
      : history_(service, std::move(name)), caller_(caller), page_end_(page_end) {}

  Task<Result<EventAccess>> Decide(const feed::Change* change) {
    COT_CO_ASSIGN(const ChangedEntry entry, EntryOfEvent(*change));
    if (change->at() > period_.until) {
      COT_CO_ASSIGN(period_, co_await history_.PeriodFrom(change->at(), page_end_));
      has_read_trash_ = false;
    }
    std::vector<EventAccess> verdicts;
    if (period_.bucket && period_.bucket->root().empty() == entry.parent.empty()) {
      verdicts.push_back(AccessToEntry(caller_, *period_.bucket, entry));
      if (period_.latest) verdicts.push_back(AccessToEntry(caller_, *period_.latest, entry));
    }
    if (MayBeLeftOver(*change, entry, period_.bucket)) {
      if (!std::exchange(has_read_trash_, true)) {
        COT_CO_ASSIGN(trash_owners_, co_await history_.OwnersOfTrash(change->at() - 1));
      }
      if (trash_owners_) {
        for (const Bucket& owner : *trash_owners_)
          verdicts.push_back(AccessToEntry(caller_, owner, entry));
      } else {
        verdicts.push_back(EventAccess::kUnknown);
      }
    }
    co_return verdicts.empty() ? EventAccess::kUnknown : std::ranges::min(verdicts);
  }

 private:
  const BucketHistory history_;
  const Caller& caller_;
  const std::uint64_t page_end_;
  BucketHistory::Period period_;
  bool has_read_trash_ = false;  // in this period
  std::optional<std::vector<Bucket>> trash_owners_;
};

/// An error would stop the consumer at this event for good, and an omission would go unnoticed.
void WithholdEntry(feed::Change& change) {
  change.set_key(json::Object{{"withheld", true}}.text());
  if (change.has_before()) change.set_before(change.key());
  if (change.has_after()) change.set_after(change.key());
}

}  // namespace

bool SeesAllEvents(const Caller& caller) {
  if (!caller.access.on()) return true;
  const access::Rights* const rights =
      caller.identity ? caller.access.RightsOf(*caller.identity) : nullptr;
  return rights != nullptr && rights->AllowsAll(access::kAdmin, access::kFileGrants);
}

Task<Result<feed::Page>> VisibleEvents(Service* service, const Caller* caller, feed::Page page) {
  if (page.changes().empty() || SeesAllEvents(*caller)) co_return page;
  const std::uint64_t page_end = page.changes().rbegin()->at();
  std::map<std::string, BucketEventFilter> filters;
  auto changes = std::exchange(*page.mutable_changes(), {});
  for (feed::Change& change : changes) {
    const std::string& name = change.table();
    auto& filter = filters.try_emplace(name, *service, *caller, name, page_end).first->second;
    const Result<EventAccess> verdict = co_await filter.Decide(&change);
    if (!verdict && verdict.error().code == ErrorCode::kBeforeHistory)
      co_return Fail(ErrorCode::kFeedBehind);
    if (!verdict) co_return std::unexpected(verdict.error());
    if (*verdict == EventAccess::kUnknown) WithholdEntry(change);
    if (*verdict != EventAccess::kDenied) *page.add_changes() = std::move(change);
    co_await runtime::Yield(service->world().executor());
  }
  co_return page;
}

void DropScannedBelow(std::string_view row, feed::Page& page) {
  if (row.empty()) return;
  const auto is_below = [row](const feed::Change& change) {
    const Result<ChangedEntry> entry = EntryOfEvent(change);
    if (!entry) return false;
    const std::string directory = text::HexDecode(entry->parent).value_or("");
    return DirectoryPrefix(change.table(), directory) + entry->name < row;
  };
  for (feed::Change& change : std::exchange(*page.mutable_changes(), {})) {
    if (!change.scanned() || !is_below(change)) *page.add_changes() = std::move(change);
  }
}

}  // namespace coterie::files
