// XGROUP.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "model/redis/commands/stream.h"
#include "model/redis/commands/stream_group.h"
#include "model/redis/commands/stream_words.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

struct Options {
  bool make = false;
  std::int64_t read = StreamGroup::State::kUnknown;
};

/// "[MKSTREAM] [ENTRIESREAD n]" from words[5] on; nullopt with the error written.
std::optional<Options> ParseOptions(const Call& call) {
  const bool create = IsWord(call[1], "create");
  const bool about_reading = create || IsWord(call[1], "setid");
  Options options;
  for (std::size_t i = 5; i < call.size(); ++i) {
    if (create && IsWord(call[i], "mkstream")) {
      options.make = true;
    } else if (about_reading && i + 1 < call.size() && IsWord(call[i], "entriesread")) {
      const auto read = ParseInteger(call[++i]);
      if (!read) return call.NotInteger(), std::nullopt;
      if (*read < StreamGroup::State::kUnknown) {
        call.reply.Error("ERR value for ENTRIESREAD must be positive or -1");
        return std::nullopt;
      }
      options.read = *read;
    } else {
      return WrongSubcommand(call), std::nullopt;
    }
  }
  return options;
}

/// Where a group is to read from; nullopt with the error written.
std::optional<StreamId> ParsePlace(const Call& call, const View::Object& stream) {
  if (call[4] == "$") return stream.stream.last;
  if (IsWord(call[1], "setid") && call[4] == "-") return StreamId{};
  if (IsWord(call[1], "setid") && call[4] == "+") return kLastStreamId;
  return ParseId(call, call[4]);
}

/// A group cannot have read more entries than were added.
std::int64_t EntriesRead(const Options& options, const View::Object& stream) {
  const bool too_many = std::cmp_greater(options.read, stream.stream.added);
  return too_many ? static_cast<std::int64_t>(stream.stream.added) : options.read;
}

void Create(const Call& call, StreamGroup& group, const Options& options) {
  const View::Object& stream = call.view.Find(call[2]);
  const auto last = ParsePlace(call, stream);
  if (!last) return;
  if (group.state()) {
    return call.reply.Error("BUSYGROUP Consumer Group name already exists");
  }
  call.objects().Touch(call[2]);
  if (stream.type == ObjectType::kNone) Stream(call.objects(), call[2]).SetState({});
  group.SetState({*last, EntriesRead(options, call.view.Find(call[2]))});
  call.reply.Ok();
}

void SetId(const Call& call, StreamGroup& group, const Options& options) {
  const auto last = ParsePlace(call, call.view.Find(call[2]));
  if (!last) return;
  call.objects().Touch(call[2]);
  group.SetState({*last, EntriesRead(options, call.view.Find(call[2]))});
  call.reply.Ok();
}

void Destroy(const Call& call, StreamGroup& group) {
  const bool there = group.state().has_value();
  call.reply.Integer(there ? 1 : 0);
  if (!there) return;
  group.Destroy();
  // So that those who wait for it hear of it.
  Stream stream(call.objects(), call[2]);
  const StreamState state = stream.state();
  stream.SetState(state);
}

void Help(const Call& call) {
  constexpr std::string_view kLines[] = {
      "XGROUP <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
      "CREATE <key> <groupname> <id|$> [option]",
      "    Create a new consumer group. Options are:",
      "    * MKSTREAM",
      "      Create the empty stream if it does not exist.",
      "    * ENTRIESREAD entries_read",
      "      Set the group's entries_read counter (internal use).",
      "CREATECONSUMER <key> <groupname> <consumer>",
      "    Create a new consumer in the specified group.",
      "DELCONSUMER <key> <groupname> <consumer>",
      "    Remove the specified consumer.",
      "DESTROY <key> <groupname>",
      "    Remove the specified group.",
      "SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
      "    Set the current group ID and entries_read counter.",
      "HELP",
      "    Print this help."};
  call.reply.Array(std::size(kLines));
  for (const std::string_view line : kLines) call.reply.Simple(line);
}

void XGroup(const Call& call) {
  if (call.size() == 2 && IsWord(call[1], "help")) return Help(call);
  if (call.size() < 4) return WrongSubcommand(call);
  const auto options = ParseOptions(call);
  if (!options) return;
  const View::Object& stream = call.view.Find(call[2]);
  if (!IsStream(call, stream)) return;
  if (!options->make && stream.type == ObjectType::kNone) {
    return call.reply.Error(
        "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to "
        "use the MKSTREAM option to create an empty stream automatically.");
  }
  StreamGroup group(call.objects(), call[2], call[3]);
  const bool create = IsWord(call[1], "create"), destroy = IsWord(call[1], "destroy");
  if (!create && !destroy && !group.state()) {
    return call.reply.Error(
        fmt::format("NOGROUP No such consumer group '{}' for key name '{}'", call[3], call[2]));
  }
  const std::size_t size = call.size();
  if (create && size >= 5) return Create(call, group, *options);
  if (destroy && size == 4) return Destroy(call, group);
  if (IsWord(call[1], "setid") && size >= 5) return SetId(call, group, *options);
  if (IsWord(call[1], "createconsumer") && size == 5) {
    const bool there = group.Find(call[4]).has_value();
    if (!there) call.objects().Touch(call[2]);
    if (!there) group.See(call[4], call.view.now_ms());
    return call.reply.Integer(there ? 0 : 1);
  }
  if (IsWord(call[1], "delconsumer") && size == 5) {
    if (group.Find(call[4])) call.objects().Touch(call[2]);
    return call.reply.Integer(static_cast<std::int64_t>(group.Remove(call[4])));
  }
  WrongSubcommand(call);
}

}  // namespace

Handler StreamGroupHandler(CommandId id) { return id == CommandId::kXgroup ? XGroup : nullptr; }

}  // namespace coterie::redis::ordered
