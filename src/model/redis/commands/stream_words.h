#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "model/redis/commands/stream_id.h"
#include "model/redis/commands/view.h"

// What commands on streams share of their arguments.
namespace coterie::redis::ordered {

/// An id that is not "-" or "+"; nullopt with the error written.
std::optional<StreamId> ParseId(const Call& call, std::string_view text);
std::optional<std::vector<StreamId>> ParseIds(const Call& call, Words words);

/// "start end": "-", "+", "id" or "(id". nullopt with the error written.
struct IdRange {
  StreamId first, last;
};
std::optional<StreamId> ParseStart(const Call& call, std::string_view text);
std::optional<IdRange> ParseIdRange(const Call& call, std::string_view start, std::string_view end);

/// Whether the key holds a stream, or nothing; answers the error if not.
inline bool IsStream(const Call& call, const View::Object& object) {
  return call.Accepts(object, ObjectType::kStream);
}

/// "unknown subcommand or wrong number of arguments", as commands with subcommands say it.
void WrongSubcommand(const Call& call);

}  // namespace coterie::redis::ordered
