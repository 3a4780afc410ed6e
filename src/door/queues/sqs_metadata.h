#pragma once

#include <expected>
#include <map>
#include <string>
#include <string_view>

#include "door/queues/resource_policy.h"
#include "door/queues/sqs.h"
#include "model/streams/settings.h"

// Tags, timestamps and the attributes that have no counterpart in the queue engine. Each is a
// setting of the stream with the prefix "sqs.", so concurrent changes to different ones all apply.
namespace coterie::door::queues {

using SqsTexts = std::map<std::string, std::string>;

/// Removes the metadata from a request's attributes, and returns it with the request's tags as
/// settings. An empty value removes a setting.
std::expected<streams::Settings, SqsRefusal> TakeMetadata(SqsCall& call, bool creates);
/// Adds the attributes that are stored as metadata, replacing those of the same names.
void AddMetadata(const streams::Settings& settings, SqsTexts& attributes);
/// Records the time of a change, and of the creation if `creates`.
void AddTimestamps(const SqsCall& call, bool creates, streams::Settings& settings);
/// Whether a queue's RedriveAllowPolicy lets `source` use it for dead letters.
bool AcceptsDeadLetters(const streams::Settings& settings, std::string_view source);
/// Whether the queue's Policy lets `sender` send to it. True if it has never had one, or does not
/// exist. Before a refusal, it waits for the newest settings. Errors: of Streams::CatchUp.
runtime::Task<Result<bool>> QueueAcceptsSender(const Call* call, std::string queue,
                                               ServiceSender sender);

}  // namespace coterie::door::queues
