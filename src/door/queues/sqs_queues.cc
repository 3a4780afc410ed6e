// Amazon's queues: streams, whose settings are their attributes.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "door/queues/sqs.h"
#include "door/queues/sqs_metadata.h"
#include "json/writer.h"
#include "model/streams/settings.h"

namespace coterie::door::queues {

using runtime::Task;

namespace {

constexpr std::string_view kRedrivePolicy = "RedrivePolicy";
constexpr std::string_view kDeadLetters = "queue.dead.letters";
constexpr std::string_view kDeliveriesMax = "queue.deliveries.max";
constexpr std::int64_t kListedMax = 1000;
/// Ten messages of together as many bytes as Amazon takes, and what is around them.
constexpr std::string_view kBatchBytesMax = "2000000";
constexpr std::string_view kUsualRetentionMs = "345600000";

constexpr std::string_view kAvailable = "ApproximateNumberOfMessages";
constexpr std::string_view kInFlight = "ApproximateNumberOfMessagesNotVisible";
constexpr std::string_view kDelayed = "ApproximateNumberOfMessagesDelayed";
/// Names that are valid in GetQueueAttributes though not every queue has a value for them.
constexpr std::array<std::string_view, 12> kOptionalAttributes = {"All",
                                                                  "ContentBasedDeduplication",
                                                                  "CreatedTimestamp",
                                                                  "DeduplicationScope",
                                                                  "FifoQueue",
                                                                  "FifoThroughputLimit",
                                                                  "KmsDataKeyReusePeriodSeconds",
                                                                  "KmsMasterKeyId",
                                                                  "LastModifiedTimestamp",
                                                                  "Policy",
                                                                  "RedriveAllowPolicy",
                                                                  "RedrivePolicy"};

/// An attribute that is a setting, in other units.
struct AttributeInfo {
  std::string_view name;
  std::string_view setting;
  std::int64_t unit;
  std::int64_t least;
  std::int64_t most;
};
constexpr std::array kAttributes = {
    AttributeInfo{"DelaySeconds", "queue.delay.ms", 1000, 0, 900},
    AttributeInfo{"MaximumMessageSize", "queue.message.bytes", 1, 1024, 1'048'576},
    AttributeInfo{"MessageRetentionPeriod", "retention.ms", 1000, 60, 1'209'600},
    AttributeInfo{"ReceiveMessageWaitTimeSeconds", "queue.wait.ms", 1000, 0, 20},
    AttributeInfo{"VisibilityTimeout", "queue.lock.ms", 1000, 0, 43'200},
};

std::unexpected<SqsRefusal> BadValue(std::string_view name) {
  return std::unexpected(SqsRefusal{"InvalidAttributeValue",
                                    fmt::format("Invalid value for the parameter {}.", name)});
}

std::unexpected<SqsRefusal> UnknownAttribute(std::string_view name) {
  return std::unexpected(
      SqsRefusal{"InvalidAttributeName", fmt::format("Unknown Attribute {:.64}.", name)});
}

/// Attributes that FIFO queues have, and no others.
constexpr std::string_view kFifo = "FifoQueue";
constexpr std::string_view kByContent = "ContentBasedDeduplication";
constexpr std::string_view kScope = "DeduplicationScope";
constexpr std::string_view kThroughput = "FifoThroughputLimit";
constexpr std::string_view kDeduplication = "queue.deduplication";

/// A message's name counts in its partition: where it is to count in the whole queue there is one.
std::map<std::string, std::string> FifoAttributesOf(std::uint32_t partitions) {
  const bool groups = partitions > 1;
  return {{std::string(kFifo), "true"},
          {std::string(kScope), groups ? "messageGroup" : "queue"},
          {std::string(kThroughput), groups ? "perMessageGroupId" : "perQueue"}};
}

/// Takes those out of `attributes` that say what kind of queue it is; answers how many partitions
/// that makes, of one that has `partitions` (0: it is made).
std::expected<std::uint32_t, SqsRefusal> TakeKind(std::string_view queue, std::uint32_t partitions,
                                                  std::map<std::string, std::string>& attributes) {
  const bool fifo = IsFifo(queue);
  const auto take = [&](std::string_view name, std::string_view usual) {
    const auto node = attributes.extract(std::string(name));
    return node.empty() ? std::string(usual) : node.mapped();
  };
  if (!fifo) {
    for (const std::string_view name : {kByContent, kScope, kThroughput}) {
      if (attributes.contains(std::string(name)))
        return std::unexpected(
            SqsRefusal{"InvalidAttributeName", fmt::format("{} is for FIFO queues alone.", name)});
    }
  }
  if (take(kFifo, fifo ? "true" : "false") != (fifo ? "true" : "false")) {
    return std::unexpected(SqsRefusal{
        "InvalidParameterValue", "The name of a FIFO queue ends with .fifo, and no other's does."});
  }
  if (!fifo) return partitions == 0 ? kPartitions : partitions;
  const auto now = FifoAttributesOf(partitions);
  const std::string scope = take(kScope, now.at(std::string(kScope)));
  if (scope != "queue" && scope != "messageGroup") return BadValue(kScope);
  const std::uint32_t wanted = scope == "queue" ? 1 : partitions > 1 ? partitions : kPartitions;
  // With several partitions either limit is valid, and it is stored as metadata.
  if (wanted == 1 && take(kThroughput, "perQueue") != "perQueue") return BadValue(kThroughput);
  if (partitions != 0 && wanted != partitions) {
    return std::unexpected(SqsRefusal{"InvalidAttributeValue",
                                      "DeduplicationScope stays what it was when it was made."});
  }
  return wanted;
}

/// What attributes are as a stream's settings.
std::expected<streams::Settings, SqsRefusal> SettingsOf(
    const std::map<std::string, std::string>& attributes) {
  streams::Settings settings;
  for (const auto& [name, value] : attributes) {
    if (name == kRedrivePolicy) {
      const auto policy = value.empty() ? RedrivePolicy() : ReadRedrivePolicy(value);
      if (!policy) return BadValue(name);
      settings[std::string(kDeadLetters)] = policy->queue;
      settings[std::string(kDeliveriesMax)] = fmt::format("{}", policy->deliveries_max);
      continue;
    }
    if (name == kByContent) {
      if (value != "true" && value != "false") return BadValue(name);
      settings[std::string(kDeduplication)] = value == "true" ? "content" : "id";
      continue;
    }
    const auto* const info = std::ranges::find(kAttributes, name, &AttributeInfo::name);
    if (info == kAttributes.end()) return UnknownAttribute(name);
    std::int64_t number = 0;
    const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), number);
    const bool whole = error == std::errc() && end == value.data() + value.size();
    if (!whole || number < info->least || number > info->most) return BadValue(name);
    settings[std::string(info->setting)] = fmt::format("{}", number * info->unit);
  }
  return settings;
}

/// Who names a queue for dead letters has them written there.
Status CheckDeadLetters(const SqsCall& call, const streams::Settings& settings) {
  const std::string queue = streams::QueueLimitsOf(settings).dead_letters;
  if (!queue.empty() && IsFifo(queue) != IsFifo(call.in.queue)) {
    return Fail(ErrorCode::kInvalidArgument,
                "Dead letters of a FIFO queue go to a FIFO queue, and others to no such.");
  }
  if (queue.empty()) return Ok();
  COT_TRY(call.call.CheckMay(access::kWrite, queue));
  const node::StreamInfo* const target = call.call.options.streams->Find(queue);
  if (target == nullptr || AcceptsDeadLetters(target->settings, call.in.queue)) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("The RedriveAllowPolicy of '{}' does not allow this queue.", queue));
}

/// The partitions and settings that the request asks for. An empty value restores the default.
/// `partitions`: those of the existing queue, or 0.
std::expected<node::StreamInfo, SqsRefusal> RequestedQueue(SqsCall& call,
                                                           std::uint32_t partitions) {
  const auto wanted = TakeKind(call.in.queue, partitions, call.in.attributes);
  if (!wanted) return std::unexpected(wanted.error());
  auto metadata = TakeMetadata(call, /*creates=*/partitions == 0);
  if (!metadata) return std::unexpected(metadata.error());
  auto settings = SettingsOf(call.in.attributes);
  if (!settings) return std::unexpected(settings.error());
  const Status may = CheckDeadLetters(call, *settings);
  if (!may) return std::unexpected(RefusalOf(may.error()));
  settings->merge(*metadata);
  return node::StreamInfo{
      .name = call.in.queue, .partitions = *wanted, .settings = std::move(*settings)};
}

std::string SettingOf(const node::StreamInfo& stream, std::string_view name) {
  const auto set = stream.settings.find(std::string(name));
  if (set != stream.settings.end() && !set->second.empty()) return set->second;
  const auto all = streams::AllSettings();
  return std::string(std::ranges::find(all, name, &streams::SettingInfo::name)->value);
}

/// All but the counts of messages.
SqsTexts AttributesOfQueue(const node::StreamInfo& stream) {
  SqsTexts all;
  all["QueueArn"] = ArnOf(stream.name);
  for (const AttributeInfo& info : kAttributes) {
    const std::string value = SettingOf(stream, info.setting);
    std::int64_t number = 0;
    std::from_chars(value.data(), value.data() + value.size(), number);
    // A negative value means that there is no limit.
    all[std::string(info.name)] =
        fmt::to_string(number < 0 ? info.most : std::min(number / info.unit, info.most));
  }
  if (IsFifo(stream.name)) {
    all.merge(FifoAttributesOf(stream.partitions));
    all[std::string(kByContent)] =
        SettingOf(stream, kDeduplication) == "content" ? "true" : "false";
  }
  const std::string dead_letters = SettingOf(stream, kDeadLetters);
  if (!dead_letters.empty()) {
    all[std::string(kRedrivePolicy)] =
        json::Object{{"deadLetterTargetArn", ArnOf(dead_letters)},
                     {"maxReceiveCount", json::Value::Raw(SettingOf(stream, kDeliveriesMax))}}
            .text();
  }
  AddMetadata(stream.settings, all);
  return all;
}

/// A page of the queues that `wanted` takes and the client may read, by name.
template <class Wanted>
std::string Page(const SqsCall& call, std::string_view member, const Wanted& wanted) {
  std::vector<std::string> names;
  for (const node::StreamInfo& one : call.call.options.streams->All()) {
    if (one.name > call.in.after && wanted(one) && call.call.CheckMay(access::kRead, one.name))
      names.push_back(one.name);
  }
  std::ranges::sort(names);
  const auto most = static_cast<std::size_t>(
      std::clamp<std::int64_t>(call.in.max.value_or(kListedMax), 1, kListedMax));
  const bool more = names.size() > most;
  if (more) names.resize(most);
  json::Object page{
      {member, json::ArrayOf(names, [&](const std::string& name) { return call.UrlOf(name); })}};
  if (more) page.Add("NextToken", names.back());
  return page.text();
}

std::string UrlJson(const SqsCall& call) {
  return json::Object{{"QueueUrl", call.UrlOf(call.in.queue)}}.text();
}

}  // namespace

// One that is there is answered as if it had just been made, if that is what was asked for.
Task<SqsAnswer> CreateQueue(SqsCall* call) {
  const std::string& name = call->in.queue;
  node::Streams& streams = *call->call.options.streams;
  // It may just have been deleted through another node. If that cannot be learned, the clients that
  // create their queue at each start still go on.
  if (streams.Find(name) != nullptr) (void)co_await streams.CatchUp(call->call.Deadline());
  const node::StreamInfo* const there = streams.Find(name);
  auto wanted = RequestedQueue(*call, there == nullptr ? 0 : there->partitions);
  if (!wanted) co_return std::unexpected(wanted.error());
  if (there != nullptr) {
    wanted->settings.insert(there->settings.begin(), there->settings.end());
    if (AttributesOfQueue(*wanted) == AttributesOfQueue(*there)) co_return UrlJson(*call);
    co_return std::unexpected(RefusalOf({ErrorCode::kStreamExists, Outcome::kNotApplied, name}));
  }
  std::erase_if(wanted->settings, [](const auto& setting) { return setting.second.empty(); });
  wanted->settings.emplace(kDeliveriesMax, "0");  // without a policy they are given for ever
  wanted->settings.emplace("max.message.bytes", kBatchBytesMax);
  wanted->settings.emplace("retention.ms", kUsualRetentionMs);
  AddTimestamps(*call, /*creates=*/true, wanted->settings);
  const auto made = co_await streams.Create(std::move(*wanted), "", call->call.Deadline());
  const bool exists = made || made.error().code == ErrorCode::kStreamExists;
  call->call.Note("create queue", name, exists ? Ok() : std::unexpected(made.error()));
  if (!exists) co_return std::unexpected(RefusalOf(made.error()));
  co_return UrlJson(*call);
}

Task<SqsAnswer> DeleteQueue(SqsCall* call) {
  const Status removed =
      co_await call->call.options.streams->Remove(call->in.queue, call->call.Deadline());
  call->call.Note("delete queue", call->in.queue, removed);
  if (!removed) co_return std::unexpected(RefusalOf(removed.error()));
  co_return "";
}

Task<SqsAnswer> GetQueueUrl(SqsCall* call) { co_return UrlJson(*call); }

Task<SqsAnswer> ListQueues(SqsCall* call) {
  co_return Page(*call, "QueueUrls", [&](const node::StreamInfo& one) {
    return one.name.starts_with(call->in.prefix);
  });
}

Task<SqsAnswer> ListDeadLetterSourceQueues(SqsCall* call) {
  co_return Page(*call, "queueUrls", [&](const node::StreamInfo& one) {
    return SettingOf(one, kDeadLetters) == call->in.queue;
  });
}

Task<SqsAnswer> SetQueueAttributes(SqsCall* call) {
  auto requested = RequestedQueue(*call, call->queue.partitions);
  if (!requested) co_return std::unexpected(requested.error());
  node::StreamInfo wanted{.name = call->in.queue, .settings = std::move(requested->settings)};
  AddTimestamps(*call, /*creates=*/false, wanted.settings);
  const Status changed =
      co_await call->call.options.streams->Change(std::move(wanted), call->call.Deadline());
  call->call.Note("change queue", call->in.queue, changed);
  if (!changed) co_return std::unexpected(RefusalOf(changed.error()));
  co_return "";
}

Task<SqsAnswer> GetQueueAttributes(SqsCall* call) {
  SqsTexts all = AttributesOfQueue(call->queue);
  const std::vector<std::string>& wanted = call->in.wanted_of_queue;
  bool counts = false;
  for (const std::string& name : wanted) {
    const bool is_count = name == kAvailable || name == kInFlight || name == kDelayed;
    counts = counts || is_count || name == "All";
    if (!is_count && !all.contains(name) &&
        std::ranges::find(kOptionalAttributes, name) == kOptionalAttributes.end())
      co_return UnknownAttribute(name);
  }
  if (counts) {
    const auto state = co_await call->call.messages.StateOf(call->in.queue, call->call.Deadline());
    if (!state) co_return std::unexpected(RefusalOf(state.error()));
    all[std::string(kAvailable)] = fmt::to_string(state->waiting);
    all[std::string(kInFlight)] = fmt::to_string(state->given);
    all[std::string(kDelayed)] = fmt::to_string(state->postponed);
  }
  if (std::ranges::find(wanted, "All") == wanted.end()) {
    std::erase_if(
        all, [&](const auto& one) { return std::ranges::find(wanted, one.first) == wanted.end(); });
  }
  co_return json::Object{{"Attributes", json::ObjectOf(all)}}.text();
}

// A Kafka consumer need not leave a trace, so any topic may have one. As with DeleteMessage, the
// records stay in the topic, and only this queue moves past them.
Task<SqsAnswer> PurgeQueue(SqsCall* call) {
  const auto& options = call->call.options;
  const node::Queues::Queue own{call->in.queue, OwnQueueOf(call->in.queue)};
  for (std::uint32_t number = 0; number < call->queue.partitions; ++number) {
    const Status moved =
        co_await options.queues->Move(own, number, node::Queues::kEnd, call->call.Deadline());
    if (!moved) co_return std::unexpected(RefusalOf(moved.error()));
  }
  call->call.Note("purge queue", call->in.queue, Ok());
  co_return "";
}

}  // namespace coterie::door::queues
