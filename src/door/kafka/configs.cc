// Settings of topics; those of nodes can be read.
#include <algorithm>
#include <utility>

#include "base/more_errors.h"
#include "door/kafka/call.h"
#include "model/streams/settings.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

enum Resource : std::int8_t { kTopic = 2, kBroker = 4, kGroup = 32 };
enum Source : std::int8_t { kSetForTopic = 1, kSetForNode = 4, kDefault = 5 };

using Described = DescribeConfigsResponse::DescribeConfigsResourceResult;

/// What is so for every topic that says nothing else, and tools look for.
constexpr streams::SettingInfo kOfNodes[] = {
    {"auto.create.topics.enable", "true", "topics are made by their use"},
    {"delete.topic.enable", "true", "topics can be deleted"},
    {"num.partitions", "1", "of topics that are made by their use"},
    {"log.retention.ms", "604800000", "of topics that say nothing else"},
    {"log.retention.bytes", "-1", "of topics that say nothing else"},
    {"message.max.bytes", "1048588", "of topics that say nothing else"},
};

/// What is so for every share group. It can be set to that: tutorials begin with it.
constexpr streams::SettingInfo kOfGroups[] = {
    {"share.auto.offset.reset", "earliest", "a share group begins with the first record there is"},
    {"share.isolation.level", "read_committed", "nobody is given what a transaction may take back"},
};

Status CheckGroupSettings(const std::map<std::string, std::string>& settings) {
  for (const auto& [name, value] : settings) {
    const auto* const known = std::ranges::find(kOfGroups, name, &streams::SettingInfo::name);
    if (known == std::end(kOfGroups)) {
      return Fail(
          ErrorCode::kInvalidArgument,
          "Groups have no such setting; how long a record is a consumer's, and how often it "
          "is given, say the topics' queue.lock.ms and queue.deliveries.max.");
    }
    if (!value.empty() && value != known->value) {
      return Fail(ErrorCode::kInvalidArgument, std::string(name) + " is " +
                                                   std::string(known->value) +
                                                   " here: " + std::string(known->help) + ".");
    }
  }
  return Ok();
}

/// Kafka's number for what a value is.
std::int8_t TypeOf(std::string_view value) {
  constexpr std::int8_t kBoolean = 1, kString = 2, kLong = 5;
  if (value == "true" || value == "false") return kBoolean;
  return value.find_first_not_of("-0123456789") == value.npos ? kLong : kString;
}

Described Show(const DescribeConfigsRequest& request, const streams::SettingInfo& setting,
               std::string value, Source source) {
  Described shown{.name = std::string(setting.name),
                  .value = std::move(value),
                  .read_only = source == kSetForNode,
                  .config_source = source,
                  .config_type = TypeOf(setting.value)};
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
          answer.configs.push_back(Show(request, setting, std::string(setting.value), kSetForNode));
      }
      continue;
    }
    if (resource.resource_type == kGroup) {
      answer.error_code = call->Tell(call->CheckGroup(resource.resource_name));
      for (const streams::SettingInfo& setting : kOfGroups) {
        if (answer.error_code == 0 && IsWanted(resource, setting.name))
          answer.configs.push_back(Show(request, setting, std::string(setting.value), kDefault));
      }
      continue;
    }
    const node::StreamInfo* const stream = call->door.streams.Find(resource.resource_name);
    KafkaError error = KafkaError::kNone;
    if (resource.resource_type != kTopic) {
      error = KafkaError::kInvalidRequest;
    } else if (!call->May(access::kRead, resource.resource_name)) {
      error = KafkaError::kTopicAuthorizationFailed;
    } else if (stream == nullptr) {
      error = KafkaError::kUnknownTopicOrPartition;
    }
    answer.error_code = call->Tell(error);
    if (error != KafkaError::kNone) continue;
    for (const streams::SettingInfo& setting : streams::AllSettings()) {
      if (!IsWanted(resource, setting.name)) continue;
      const auto set = stream->settings.find(std::string(setting.name));
      const bool is_set = set != stream->settings.end();
      answer.configs.push_back(Show(request, setting,
                                    is_set ? set->second : std::string(setting.value),
                                    is_set ? kSetForTopic : kDefault));
    }
  }
  co_return response;
}

namespace {

/// Puts `settings` in force on a topic: those that are "" are no longer set.
Task<Status> Alter(Call* call, std::int8_t type, std::string name,
                   std::map<std::string, std::string> settings, bool validate_only) {
  if (type == kGroup) co_return CheckGroupSettings(settings);
  if (type != kTopic)
    co_return Fail(ErrorCode::kUnimplemented, "Only topics' settings can be changed here.");
  if (!call->May(access::kAdmin, name)) co_return Fail(ErrorCode::kPermissionDenied);
  const node::StreamInfo* const stream = call->door.streams.Find(name);
  if (stream == nullptr) co_return Fail(errors::kNoStream, "There is no such topic.");
  COT_CO_TRY(streams::CheckSettings(settings));
  const std::string letters = streams::QueueLimitsOf(settings).dead_letters;
  if (!letters.empty() && !call->May(access::kWrite, letters))
    co_return Fail(ErrorCode::kPermissionDenied);
  if (validate_only) co_return Ok();
  node::StreamInfo changed = *stream;
  changed.settings = std::move(settings);
  co_return co_await call->door.streams.Change(std::move(changed), call->Until());
}

template <class Answer>
void Show(const Call& call, std::int8_t type, std::string_view name, const Status& status,
          Answer& answer) {
  answer.resource_type = type;
  answer.resource_name = name;
  if (status) return call.Note("alter topic", name, 0);
  const ErrorCode code = status.error().code;
  KafkaError error = ErrorOf(status.error());
  if (code == ErrorCode::kInvalidArgument) error = KafkaError::kInvalidConfig;
  if (code == ErrorCode::kUnimplemented) error = KafkaError::kInvalidRequest;
  answer.error_code = call.Tell(error);
  answer.error_message = status.error().message;
  call.Note("alter topic", name, answer.error_code);
}

}  // namespace

/// Names all that is to be set: the rest is no longer.
Task<AlterConfigsResponse> Handle(Call* call, AlterConfigsRequest request) {
  AlterConfigsResponse response;
  for (const auto& resource : request.resources) {
    std::map<std::string, std::string> settings;
    const node::StreamInfo* const stream = call->door.streams.Find(resource.resource_name);
    if (stream != nullptr && resource.resource_type == kTopic) {
      for (const auto& [name, value] : stream->settings) settings[name] = "";
    }
    for (const auto& config : resource.configs)
      settings[std::string(config.name)] = config.value.value_or("");
    const Status status =
        co_await Alter(call, resource.resource_type, std::string(resource.resource_name),
                       std::move(settings), request.validate_only);
    Show(*call, resource.resource_type, resource.resource_name, status,
         response.responses.emplace_back());
  }
  co_return response;
}

Task<IncrementalAlterConfigsResponse> Handle(Call* call, IncrementalAlterConfigsRequest request) {
  enum Operation : std::int8_t { kSet, kDelete };
  IncrementalAlterConfigsResponse response;
  for (const auto& resource : request.resources) {
    std::map<std::string, std::string> settings;
    Status status = Ok();
    for (const auto& config : resource.configs) {
      const bool sets = config.config_operation == kSet;
      // Lists grow and shrink by parts in Kafka; the only one here has one part.
      if (!sets && config.config_operation != kDelete)
        status = Fail(ErrorCode::kInvalidArgument, "Set or delete the whole value.");
      settings[std::string(config.name)] = sets ? config.value.value_or("") : "";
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

}  // namespace coterie::door::kafka
