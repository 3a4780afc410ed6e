#include "service/files/notifications.h"

#include <fmt/chrono.h>

#include <algorithm>
#include <map>
#include <utility>

#include "access/membership.h"
#include "base/coding.h"
#include "base/prefix_end.h"
#include "base/text.h"
#include "json/writer.h"
#include "keyspace/files.h"
#include "keyspace/streams.h"
#include "model/files/rules.h"
#include "model/streams/batch.h"
#include "model/streams/priorities.h"
#include "model/streams/records.h"
#include "node/access/access_control.h"
#include "node/kind/sns_topics.h"
#include "node/route/stream_append.h"
#include "runtime/at_once.h"

namespace coterie::files {
namespace {

constexpr std::size_t kQueuedEventsMax = 1024;
/// With the longest keys, a batch of these is below a stream's default limit of 1 MiB.
constexpr Knob kEventsAtOnce{"files.events_at_once", 128};
constexpr std::size_t kPublicationsAtOnce = 8;
constexpr Duration kDeliveryTimeout = 5s;
/// The node that wrote a younger event is probably delivering it.
constexpr std::uint64_t kSweptAfterMs = 10'000;

std::string EventsFrom(std::uint64_t ms) {
  std::string key = RowKey(Table::kEvents);
  PutBigEndian64(key, ms);
  return key;
}

std::string EventJson(const Bucket& bucket, const NotificationRule& rule, std::string_view key,
                      const Object& object, std::string_view event, std::uint64_t now_ms) {
  std::string encoded = text::PercentEncode(key, "/ ");
  std::ranges::replace(encoded, ' ', '+');
  const bool created = event.starts_with("s3:ObjectCreated");
  const std::uint64_t sequence = created || object.delete_marker()
                                     ? object.sequence()
                                     : std::max(object.sequence() + 1, now_ms << 20);
  json::Object described{{"key", encoded}, {"sequencer", fmt::format("{:016X}", sequence)}};
  if (created) described.Add({{"size", object.size()}, {"eTag", object.etag()}});
  if (object.versioned()) described.Add("versionId", VersionOf(object));
  const json::Object source{{"name", bucket.name()},
                            {"ownerIdentity", json::Object{{"principalId", bucket.owner()}}},
                            {"arn", "arn:aws:s3:::" + bucket.name()}};
  const std::string time =
      fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z",
                  fmt::gmtime(static_cast<std::time_t>(now_ms / 1000)), now_ms % 1000);
  json::Array records;
  records.Add({{"eventVersion", "2.1"},
               {"eventSource", "aws:s3"},
               {"awsRegion", bucket.region().empty() ? "us-east-1" : bucket.region()},
               {"eventTime", time},
               {"eventName", event.substr(event.find(':') + 1)},
               {"s3", json::Object{{"s3SchemaVersion", "1.0"},
                                   {"configurationId", rule.id()},
                                   {"bucket", source},
                                   {"object", described}}}});
  return json::Object{{"Records", records}}.text();
}

Task<FileStatus> RemoveEvents(Metadata* metadata, const std::vector<std::string>* keys) {
  metadata->rows.AllowWhenFull("");
  for (const std::string& key : *keys) COT_CO_TRY(metadata->rows.Remove(key));
  co_return FileStatus();
}

/// Those that are not tried again in one pass, so that they do not delay the others.
using FailedDestinations = std::map<std::string, Error>;

std::string DestinationName(const PendingEvent& event) {
  return fmt::format("{} {}", event.to_sns() ? "SNS topic" : "stream", event.destination());
}

bool MaySendEvents(node::AccessControl& control, const std::optional<access::Principal>& author,
                   std::string_view bucket, std::string_view destination, bool as_bucket_admin) {
  if (!author || author->user == nullptr) return false;
  const access::Rights* const rights =
      control.RightsOf({std::string(author->name), author->user->since});
  const std::string root = std::string(bucket) + '/';
  return rights != nullptr &&
         rights->AllowsKey(access::kWrite, keyspace::kStreamKeyspace, destination) &&
         (!as_bucket_admin ||
          rights->AllowsRange(access::kAdmin, keyspace::kFilesKeyspace, root, PrefixEnd(root)));
}

std::string BucketOfEvent(const PendingEvent& event) {
  return event.key().substr(0, event.key().find('/'));
}

/// Whether the author of its rule still has the grants with which it configured the rule. A rule
/// from before authentication belongs to root, the one user that enabling it requires.
bool IsEventPermitted(node::AccessControl& control, const PendingEvent& event) {
  if (!control.on()) return true;
  const auto author = event.has_author()
                          ? access::FindPrincipal(control.users(), event.author().id())
                          : access::FindPrincipal(control.users(), access::kRoot);
  return MaySendEvents(control, author, BucketOfEvent(event), event.destination(),
                       event.author().bucket_admin());
}

/// Removes the events that are not permitted from `events` and from the outbox.
Task<FileStatus> DropForbiddenEvents(Service* service, EventRows* events) {
  std::vector<std::string> dropped;
  std::string example;
  std::erase_if(*events, [&](const auto& row) {
    if (IsEventPermitted(service->access_control(), row.second)) return false;
    dropped.push_back(row.first);
    example = DestinationName(row.second);
    return true;
  });
  if (dropped.empty()) co_return FileStatus();
  COT_CO_TRY(service->access_control().Current());
  service->world().log().Warn("files",
                              "dropping {} bucket notifications, such as for the {}: the user who "
                              "configured them has lost a grant",
                              dropped.size(), example);
  co_return co_await Transact(service, RemoveEvents, &dropped);
}

/// Whether the Policy of its queue lets the event pass. If not, it is added to `done`, or its
/// destination to `failed`.
Task<bool> PassesQueuePolicy(Service* service, const EventRows::value_type* row,
                             FailedDestinations* failed, std::vector<std::string>* done) {
  const PendingEvent& event = row->second;
  if (failed->contains(DestinationName(event))) co_return false;
  const Status allowed =
      co_await service->sns_topics().CheckQueue(event.destination(), BucketOfEvent(event));
  if (allowed) co_return true;
  if (allowed.error().code == ErrorCode::kPermissionDenied) {
    done->push_back(row->first);
  } else {
    failed->emplace(DestinationName(event), allowed.error());
  }
  co_return false;
}

Task<void> PublishEvent(Service* service, const EventRows::value_type* row,
                        FailedDestinations* failed, std::vector<std::string>* done) {
  const PendingEvent& event = row->second;
  if (!event.to_sns() || failed->contains(DestinationName(event))) co_return;
  const Status published = co_await service->sns_topics().Publish(
      event.destination(), BucketOfEvent(event), "Amazon S3 Notification", event.body());
  if (published || published.error().code == ErrorCode::kNoStream ||
      published.error().code == ErrorCode::kPermissionDenied) {
    done->push_back(row->first);
  } else {
    failed->emplace(DestinationName(event), published.error());
  }
}

/// Events are dropped if their destination was deleted, or its Policy does not allow their bucket.
Task<FileStatus> DeliverEvents(Service* service, const EventRows* events,
                               FailedDestinations* failed) {
  runtime::World& world = service->world();
  node::Streams& all = service->streams();
  const auto is_unknown = [&all](const auto& row) {
    return !row.second.to_sns() && all.Find(row.second.destination()) == nullptr;
  };
  if (std::ranges::any_of(*events, is_unknown))
    COT_CO_TRY(co_await all.CatchUp(world.Now() + kDeliveryTimeout));
  std::vector<std::string> done;
  std::map<node::StreamPartition, std::vector<const EventRows::value_type*>> batches;
  for (const auto& row : *events) {
    if (row.second.to_sns()) continue;
    const bool passes = co_await PassesQueuePolicy(service, &row, failed, &done);
    if (!passes) continue;
    const node::StreamInfo* const stream = all.Find(row.second.destination());
    if (stream == nullptr) {
      done.push_back(row.first);
      continue;
    }
    const std::uint32_t partition =
        streams::PartitionFor(0, streams::HashOfKey(row.second.key()), stream->partitions,
                              streams::PrioritiesOf(stream->settings, stream->partitions));
    batches[{stream->name, partition}].push_back(&row);
  }
  for (const auto& [partition, rows] : batches) {
    const std::string name = DestinationName(rows.front()->second);
    if (failed->contains(name)) continue;
    std::vector<streams::NewRecord> records;
    records.reserve(rows.size());
    for (const auto* const row : rows) {
      records.push_back({.key = row->second.key(),
                         .value = row->second.body(),
                         .time_ms = static_cast<std::int64_t>(service->NowMs())});
    }
    const auto appended = co_await node::AppendWithRetries(&world.executor(), &all, partition,
                                                           streams::MakeBatch(records),
                                                           world.Now() + kDeliveryTimeout);
    if (!appended) {
      failed->emplace(name, appended.error());
      continue;
    }
    for (const auto* const row : rows) done.push_back(row->first);
  }
  const auto publish = [&](std::size_t i) {
    return PublishEvent(service, &(*events)[i], failed, &done);
  };
  co_await runtime::ForEachAtOnce(&world.executor(), events->size(), kPublicationsAtOnce, &publish);
  if (done.empty()) co_return FileStatus();
  co_return co_await Transact(service, RemoveEvents, &done);
}

}  // namespace

Status RecordEvent(Metadata& metadata, const Bucket& bucket, std::string_view key,
                   const Object& object, std::string_view event) {
  const auto selects = [event](const std::string& name) { return MatchesWildcard(name, event); };
  for (const NotificationRule& rule : bucket.notifications()) {
    if (!key.starts_with(rule.prefix()) || !key.ends_with(rule.suffix()) ||
        std::ranges::none_of(rule.events(), selects)) {
      continue;
    }
    auto& [row, pending] = metadata.events.emplace_back();
    row = EventsFrom(metadata.now_ms) + metadata.service.NewId();
    pending.set_destination(std::string(DestinationOf(rule)));
    pending.set_to_sns(rule.to_sns());
    if (rule.has_author()) *pending.mutable_author() = rule.author();
    pending.set_key(fmt::format("{}/{}", bucket.name(), key));
    pending.set_body(EventJson(bucket, rule, key, object, event, metadata.now_ms));
    COT_TRY(metadata.Put(row, pending));
  }
  return Ok();
}

bool HasOldNotifications(const Bucket& bucket) {
  return !bucket.owner().empty() && bucket.owner() != access::kRoot &&
         !std::ranges::all_of(bucket.notifications(), &NotificationRule::has_author);
}

bool BindOldNotifications(Bucket& bucket, node::AccessControl& control) {
  const auto creator = access::FindPrincipal(control.users(), bucket.owner());
  if (!creator || creator->user == nullptr || !creator->user->has_old_name) return false;
  bool bound = false;
  for (NotificationRule& rule : *bucket.mutable_notifications()) {
    if (rule.has_author() || !MaySendEvents(control, creator, bucket.name(), DestinationOf(rule),
                                            /*as_bucket_admin=*/true)) {
      continue;
    }
    rule.mutable_author()->set_id(creator->id());
    rule.mutable_author()->set_bucket_admin(true);
    bound = true;
  }
  return bound;
}

void Service::DeliverSoon(EventRows events) {
  if (events.empty() || queued_events_.size() + events.size() > kQueuedEventsMax) return;
  std::ranges::move(events, std::back_inserter(queued_events_));
  if (!std::exchange(delivers_, true)) delivering_.Spawn(DeliverQueued());
}

Task<void> Service::DeliverQueued() {
  while (!queued_events_.empty()) {
    const auto first = queued_events_.begin();
    const auto last =
        first + static_cast<std::ptrdiff_t>(std::min(queued_events_.size(), kEventsAtOnce.value()));
    EventRows events(std::make_move_iterator(first), std::make_move_iterator(last));
    queued_events_.erase(first, last);
    // This node may have yet to learn of a new grant, so these stay in the outbox for the sweep.
    std::erase_if(events, [this](const auto& row) {
      return !IsEventPermitted(access_control(), row.second);
    });
    FailedDestinations failed;
    std::ignore = co_await DeliverEvents(this, &events, &failed);
  }
  delivers_ = false;
}

Task<FileStatus> SweepEvents(Service* service, PassJob* job) {
  FailedDestinations failed;
  txn::ScanPart part{RowKey(Table::kEvents), EventsFrom(service->NowMs() - kSweptAfterMs),
                     static_cast<std::uint32_t>(kEventsAtOnce.value())};
  while (!part.begin.empty() && !service->IsBeingRestored()) {
    COT_CO_ASSIGN(txn::ScanPage page, co_await Transact<kReadOnly>(service, ReadPage, part));
    part.begin = std::move(page.next);
    if (page.items.empty()) continue;
    EventRows events;
    for (const txn::Item& row : page.items) {
      COT_CO_ASSIGN(PendingEvent event, ParseRow<PendingEvent>(row.value()));
      events.emplace_back(row.key(), std::move(event));
    }
    COT_CO_TRY(co_await DropForbiddenEvents(service, &events));
    COT_CO_TRY(co_await DeliverEvents(service, &events, &failed));
    co_await job->Step(failed.empty() ? events.size() : 0);
  }
  if (failed.empty()) co_return FileStatus();
  co_return Refuse(kUnavailable,
                   fmt::format("Bucket notifications wait for the {}: {}", failed.begin()->first,
                               Describe(failed.begin()->second)));
}

}  // namespace coterie::files
