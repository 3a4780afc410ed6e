// Settings of topics and groups; those of nodes can be read.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "door/kafka/call.h"
#include "door/kafka/topics.h"
#include "model/streams/settings.h"

namespace coterie::door::kafka {

using runtime::Task;
using streams::SettingType;

namespace {

enum Resource : std::int8_t { kTopic = 2, kBroker = 4, kGroup = 32 };
enum Source : std::int8_t { kSetForTopic = 1, kSetForNode = 4, kDefault = 5, kSetForGroup = 8 };

using Described = DescribeConfigsResponse::DescribeConfigsResourceResult;

/// What is so for every topic that says nothing else, and tools look for.
constexpr streams::SettingInfo kOfNodes[] = {
    {"auto.create.topics.enable", "", "Topics are created on first use", SettingType::kBoolean},
    {"auto.leader.rebalance.enable", "true", "Leadership returns to the preferred replica",
     SettingType::kBoolean},
    {"delete.topic.enable", "true", "Topics can be deleted", SettingType::kBoolean},
    {"num.partitions", "", "Partitions of a topic that is created on first use", SettingType::kInt},
    {"log.cleanup.policy", "delete", "Default of cleanup.policy", SettingType::kList},
    {"log.message.timestamp.type", "CreateTime", "Default of message.timestamp.type"},
    {"log.retention.ms", "", "Default of retention.ms", SettingType::kLong},
    {"log.retention.bytes", "-1", "Default of retention.bytes", SettingType::kLong},
    {"message.max.bytes", "1048588", "Default of max.message.bytes", SettingType::kInt},
    {"min.insync.replicas", "1", "Default of min.insync.replicas", SettingType::kInt},
    {"transaction.max.timeout.ms", "", "Longest timeout of a transaction", SettingType::kInt},
};

std::string BrokerValue(const BrokerDefaults& defaults, const streams::SettingInfo& setting) {
  const std::string_view name = setting.name;
  if (name == "auto.create.topics.enable") return defaults.auto_create_topics ? "true" : "false";
  if (name == "num.partitions") return std::to_string(defaults.partitions);
  if (name == "log.retention.ms") return std::to_string(defaults.retention_ms);
  if (name == "transaction.max.timeout.ms")
    return std::to_string(defaults.transaction_timeout_max_ms);
  return std::string(setting.value);
}

Described Show(const DescribeConfigsRequest& request, const streams::SettingInfo& setting,
               std::string value, Source source) {
  Described shown{.name = std::string(setting.name),
                  .value = std::move(value),
                  .read_only = source == kSetForNode,
                  .config_source = source,
                  .config_type = std::to_underlying(setting.type)};
  if (request.include_synonyms)
    shown.synonyms.push_back({shown.name, shown.value, shown.config_source});
  if (request.include_documentation) shown.documentation = setting.help;
  return shown;
}

std::size_t BytesOf(const std::vector<Described>& configs) {
  std::size_t bytes = 0;
  for (const Described& one : configs) {
    const std::size_t copies = 1 + one.synonyms.size();
    bytes += copies * (sizeof one + one.name.size() + one.value->size());
    if (one.documentation) bytes += one.documentation->size();
  }
  return bytes;
}

bool IsWanted(const DescribeConfigsRequest::DescribeConfigsResource& resource,
              std::string_view name) {
  const auto& keys = resource.configuration_keys;
  return !keys || keys->empty() || std::ranges::find(*keys, name) != keys->end();
}

Task<KafkaError> DescribeGroupSettings(
    Call* call, const DescribeConfigsRequest* request,
    const DescribeConfigsRequest::DescribeConfigsResource* resource,
    std::vector<Described>* configs) {
  const std::string group(resource->resource_name);
  const KafkaError refused = call->CheckGroup(group, acl::kDescribeGroup);
  if (refused != KafkaError::kNone) co_return refused;
  const auto settings = co_await call->door.group_settings.Read(group, call->Until());
  if (!settings) co_return KafkaError::kRequestTimedOut;
  for (const GroupSettingInfo& known : AllGroupSettings()) {
    if (!IsWanted(*resource, known.info.name)) continue;
    const auto set = settings->find(std::string(known.info.name));
    configs->push_back(set == settings->end()
                           ? Show(*request, known.info, std::string(known.info.value), kDefault)
                           : Show(*request, known.info, set->second, kSetForGroup));
  }
  co_return KafkaError::kNone;
}

}  // namespace

Task<DescribeConfigsResponse> Handle(Call* call, DescribeConfigsRequest request) {
  DescribeConfigsResponse response;
  for (const auto& resource : request.resources) {
    if (!response.results.empty() && !call->Reserve(BytesOf(response.results.back().configs)))
      break;
    auto& answer = response.results.emplace_back();
    answer.resource_type = resource.resource_type;
    answer.resource_name = resource.resource_name;
    if (resource.resource_type == kBroker) {
      for (const streams::SettingInfo& setting : kOfNodes) {
        if (IsWanted(resource, setting.name))
          answer.configs.push_back(Show(
              request, setting, BrokerValue(*call->door.options.defaults, setting), kSetForNode));
      }
      continue;
    }
    if (resource.resource_type == kGroup) {
      const KafkaError error =
          co_await DescribeGroupSettings(call, &request, &resource, &answer.configs);
      answer.error_code = call->Tell(error);
      continue;
    }
    const node::StreamInfo* const stream = call->door.streams.Find(resource.resource_name);
    KafkaError error = KafkaError::kNone;
    if (resource.resource_type != kTopic) {
      error = KafkaError::kInvalidRequest;
    } else if (!call->May(acl::kDescribeTopicConfigs, resource.resource_name)) {
      error = KafkaError::kTopicAuthorizationFailed;
    } else if (stream == nullptr && call->catalog_stale) {
      error = KafkaError::kRequestTimedOut;
    } else if (stream == nullptr) {
      error = IsTopicName(resource.resource_name) ? KafkaError::kUnknownTopicOrPartition
                                                  : KafkaError::kInvalidTopic;
    }
    answer.error_code = call->Tell(error);
    if (error != KafkaError::kNone) continue;
    for (const streams::SettingInfo& setting : streams::AllSettings()) {
      if (!IsWanted(resource, setting.name)) continue;
      const auto set = stream->settings.find(std::string(setting.name));
      const bool is_set = set != stream->settings.end();
      if (!is_set && setting.unlisted) continue;
      answer.configs.push_back(Show(request, setting,
                                    is_set ? set->second : std::string(setting.value),
                                    is_set ? kSetForTopic : kDefault));
    }
  }
  co_return response;
}

namespace {

Task<Status> AlterGroup(Call* call, std::string name, streams::Settings settings,
                        bool validate_only) {
  const KafkaError refused = call->CheckGroup(name);
  if (refused == KafkaError::kInvalidGroupId)
    co_return Fail(ErrorCode::kUnimplemented, "The group ID is not valid.");
  const bool may_store = refused == KafkaError::kNone;
  if (!may_store) {
    COT_CO_ASSIGN(const auto stored, co_await call->door.group_settings.Read(name, call->Until()));
    if (StartsAtLatest(settings) || StartsAtLatest(stored))
      co_return Fail(ErrorCode::kPermissionDenied);
  }
  // The other settings change nothing, so any client may set them.
  for (const GroupSettingInfo& known : AllGroupSettings()) {
    if (!may_store && known.max != 0 && settings.contains(std::string(known.info.name)))
      co_return Fail(ErrorCode::kPermissionDenied);
  }
  co_return co_await call->door.group_settings.Change(std::move(name), std::move(settings),
                                                      validate_only || !may_store, call->Until());
}

/// Whether the changes only remove replication throttles, as the reassignment tool's last step
/// does.
bool RemovesThrottles(const streams::Settings& settings) {
  return !settings.empty() && std::ranges::all_of(settings, [](const auto& one) {
    return one.second.empty() && (one.first.ends_with(".replication.throttled.rate") ||
                                  one.first == "replica.alter.log.dirs.io.max.bytes.per.second");
  });
}

/// Puts `settings` in force on a topic: those that are "" are no longer set.
Task<Status> Alter(Call* call, std::int8_t type, std::string name,
                   std::map<std::string, std::string> settings, bool validate_only) {
  if (type == kGroup)
    co_return co_await AlterGroup(call, std::move(name), std::move(settings), validate_only);
  if (type == kBroker && RemovesThrottles(settings)) co_return Ok();
  if (type != kTopic)
    co_return Fail(ErrorCode::kUnimplemented,
                   "Use `coterie set` to change the settings of brokers.");
  if (!call->May(acl::kAlterTopicConfigs, name)) co_return Fail(ErrorCode::kPermissionDenied);
  const node::StreamInfo* const stream = call->door.streams.Find(name);
  if (stream == nullptr) co_return Fail(ErrorCode::kNoStream, "There is no such topic.");
  streams::Settings merged = settings;
  merged.merge(streams::Settings(stream->settings));
  COT_CO_TRY(streams::CheckSettings(merged));
  const std::string letters = streams::QueueLimitsOf(settings).dead_letters;
  if (!letters.empty() && !call->May(acl::kWriteTopic, letters))
    co_return Fail(ErrorCode::kPermissionDenied);
  if (validate_only) co_return Ok();
  node::StreamInfo changed = *stream;
  changed.settings = std::move(settings);
  co_return co_await call->door.streams.Change(std::move(changed), call->Until());
}

enum ConfigOperation : std::int8_t { kSetConfig, kDeleteConfig, kAppendConfig, kSubtractConfig };

/// A topic's list setting after items are appended or subtracted. `stream` may be null.
Result<std::string> ChangedList(const node::StreamInfo* stream, std::string_view name,
                                std::string_view items, bool appends) {
  constexpr std::size_t kItemsMax = 1000;
  const streams::SettingInfo* const setting = streams::FindSetting(name);
  if (setting == nullptr || setting->type != SettingType::kList) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("'{:.128}' is not a list; set or delete the whole value.", name));
  }
  std::string_view old = setting->value;
  if (stream != nullptr && stream->settings.contains(std::string(name)))
    old = stream->settings.at(std::string(name));
  std::vector<std::string_view> list = streams::ListItems(old);
  const std::vector<std::string_view> changed = streams::ListItems(items);
  if (changed.size() > kItemsMax) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("At most {} items can be appended or subtracted at once.", kItemsMax));
  }
  for (const std::string_view item : changed) {
    if (!appends) std::erase(list, item);
    if (appends && std::ranges::find(list, item) == list.end()) list.push_back(item);
  }
  return fmt::format("{}", fmt::join(list, ","));
}

/// The new values; "" restores a default. Errors: kInvalidArgument (INVALID_CONFIG), kUnimplemented
/// (INVALID_REQUEST).
Result<streams::Settings> ChangesOf(
    const Call& call, const IncrementalAlterConfigsRequest::AlterConfigsResource& resource) {
  streams::Settings settings;
  for (const auto& config : resource.configs) {
    if (!settings.emplace(config.name, "").second)
      return Fail(ErrorCode::kUnimplemented, fmt::format("'{:.128}' is named twice.", config.name));
  }
  for (const auto& config : resource.configs) {
    const std::int8_t operation = config.config_operation;
    if (operation < kSetConfig || operation > kSubtractConfig)
      return Fail(ErrorCode::kUnimplemented, fmt::format("Unknown operation {}.", operation));
    std::string value(operation == kDeleteConfig ? "" : config.value.value_or(""));
    if (operation >= kAppendConfig) {
      COT_ASSIGN(value, ChangedList(call.door.streams.Find(resource.resource_name), config.name,
                                    config.value.value_or(""), operation == kAppendConfig));
    }
    if (operation != kDeleteConfig && config.value) COT_TRY(CheckNotEmpty(config.name, value));
    settings[std::string(config.name)] = std::move(value);
  }
  return settings;
}

template <class Answer>
void Show(const Call& call, std::int8_t type, std::string_view name, const Status& status,
          Answer& answer) {
  answer.resource_type = type;
  answer.resource_name = name;
  const std::string_view action = type == kGroup ? "alter group" : "alter topic";
  if (status) return call.Note(action, name, 0);
  const ErrorCode code = status.error().code;
  KafkaError error = ErrorOf(status.error());
  if (code == ErrorCode::kInvalidArgument) error = KafkaError::kInvalidConfig;
  if (code == ErrorCode::kUnimplemented) error = KafkaError::kInvalidRequest;
  if (code == ErrorCode::kPermissionDenied && type == kGroup)
    error = KafkaError::kGroupAuthorizationFailed;
  answer.error_code = call.Tell(error);
  answer.error_message = status.error().message;
  call.Note(action, name, answer.error_code);
}

}  // namespace

/// Names all that is to be set: the rest is no longer.
Task<AlterConfigsResponse> Handle(Call* call, AlterConfigsRequest request) {
  AlterConfigsResponse response;
  for (const auto& resource : request.resources) {
    std::map<std::string, std::string> settings;
    const node::StreamInfo* const stream = call->door.streams.Find(resource.resource_name);
    if (stream != nullptr && resource.resource_type == kTopic) {
      for (const auto& [name, value] : stream->settings) {
        if (streams::FindSetting(name) != nullptr) settings[name] = "";  // SQS's tags stay
      }
    }
    if (resource.resource_type == kGroup) {
      for (const GroupSettingInfo& known : AllGroupSettings())
        settings[std::string(known.info.name)] = "";
    }
    Status status = Ok();
    for (const auto& config : resource.configs) {
      settings[std::string(config.name)] = config.value.value_or("");
      if (status) status = CheckNotEmpty(config.name, config.value);
    }
    if (status) {
      status = co_await Alter(call, resource.resource_type, std::string(resource.resource_name),
                              std::move(settings), request.validate_only);
    }
    Show(*call, resource.resource_type, resource.resource_name, status,
         response.responses.emplace_back());
  }
  co_return response;
}

Task<IncrementalAlterConfigsResponse> Handle(Call* call, IncrementalAlterConfigsRequest request) {
  IncrementalAlterConfigsResponse response;
  for (const auto& resource : request.resources) {
    auto settings = ChangesOf(*call, resource);
    Status status = Ok();
    if (settings) {
      status = co_await Alter(call, resource.resource_type, std::string(resource.resource_name),
                              std::move(*settings), request.validate_only);
    } else {
      status = std::unexpected(std::move(settings.error()));
    }
    Show(*call, resource.resource_type, resource.resource_name, status,
         response.responses.emplace_back());
  }
  co_return response;
}

}  // namespace coterie::door::kafka
