#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/views/source.h"

// Views of a topic. Definition::from has its stream keyspace, and Definition::table its name.

namespace coterie::sql {

/// As OpenRows. Errors of its pages: kNoStream; kFeedPosition, the topic was replaced; kFeedBehind,
/// records were removed during the build; kOffsetOutOfRange, they were removed later. A rebuild
/// would drop what the view has of older records, so that is left to its user.
Result<std::unique_ptr<RowSource>> OpenTopicRows(const node::ViewHost& host, std::string topic,
                                                 const std::string& position);

/// Nullopt: `from` is not about topics. Else the keyspace of the topic that the SELECT calls
/// `table`. `from` may name that keyspace, or the topic if no keyspace has its name. Errors:
/// kNoStream, kInvalidArgument.
runtime::Task<Result<std::optional<std::string>>> KeyspaceOfViewedTopic(
    node::ViewHost host, std::vector<std::string> from, std::string table);

/// See WhyViewStopped.
runtime::Task<Result<std::string>> WhyTopicViewStopped(node::ViewHost host,
                                                       view::Definition definition);

}  // namespace coterie::sql
