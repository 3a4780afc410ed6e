// COMMAND: what the table says.
#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "door/redis/acl_rules.h"
#include "door/redis/door_state.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/command_keys.h"
#include "model/redis/words/key_specs.h"
#include "model/redis/words/range_kind.h"

namespace coterie::door::redis {
namespace {

std::vector<std::string_view> FlagNames(const Command& row) {
  std::vector<std::string_view> names;
  constexpr std::pair<std::uint32_t, std::string_view> kNames[] = {
      {kRead, "readonly"},     {kWrite, "write"},   {kOom, "denyoom"},
      {kAdmin, "admin"},       {kPubSub, "pubsub"}, {kNoScript, "noscript"},
      {kBlocking, "blocking"}, {kFast, "fast"},     {kMovable, "movablekeys"}};
  for (const auto& [flag, name] : kNames)
    if ((row.flags & flag) != 0) names.push_back(name);
  return names;
}

/// "RO access" as a set.
void ReplyKeyFlags(std::string_view flags, Reply& reply) {
  reply.Set(static_cast<std::size_t>(std::ranges::count(flags, ' ')) + 1);
  while (!flags.empty()) {
    const std::size_t end = std::min(flags.find(' '), flags.size());
    reply.Simple(flags.substr(0, end));
    flags.remove_prefix(std::min(end + 1, flags.size()));
  }
}

using Numbers = std::initializer_list<std::pair<std::string_view, int>>;
/// {type, spec}; `text`, if there is one, is a part of the latter.
void ReplySpec(std::string_view type, std::string_view text, Numbers numbers, Reply& reply) {
  reply.Map(2);
  reply.Bulk("type");
  reply.Bulk(type);
  reply.Bulk("spec");
  reply.Map(numbers.size() + (text.empty() ? 0 : 1));
  if (!text.empty()) {
    reply.Bulk("keyword");
    reply.Bulk(text);
  }
  for (const auto& [name, number] : numbers) {
    reply.Bulk(name);
    reply.Integer(number);
  }
}

void ReplyKeySpec(const KeySpec& spec, Reply& reply) {
  reply.Map(3);
  reply.Bulk("flags");
  ReplyKeyFlags(spec.flags, reply);
  reply.Bulk("begin_search");
  if (spec.keyword.empty()) {
    ReplySpec("index", "", {{"index", spec.first}}, reply);
  } else {
    ReplySpec("keyword", spec.keyword, {{"startfrom", spec.first}}, reply);
  }
  reply.Bulk("find_keys");
  if (spec.last == KeySpec::kCounted) {
    ReplySpec("keynum", "", {{"keynumidx", 0}, {"firstkey", 1}, {"keystep", spec.step}}, reply);
  } else {
    const Numbers range = {{"lastkey", spec.last}, {"keystep", spec.step}, {"limit", spec.limit}};
    ReplySpec("range", "", range, reply);
  }
}

/// `sub` null: the command itself, with its subcommands.
void ReplyInfo(const Command& row, const Subcommand* sub, Reply& reply) {
  reply.Array(10);
  reply.Bulk(sub == nullptr ? std::string(row.name) : fmt::format("{}|{}", row.name, sub->name));
  reply.Integer(sub == nullptr ? row.arity : sub->arity);
  const auto flags = FlagNames(row);
  reply.Set(flags.size());
  for (const std::string_view flag : flags) reply.Simple(flag);
  reply.Integer(row.first);
  reply.Integer(row.last);
  reply.Integer(row.step);
  const auto categories = CategoriesOf(row);
  reply.Set(categories.size());
  for (const std::string_view category : categories) reply.Simple(fmt::format("@{}", category));
  reply.Array(0);  // tips
  const auto specs = sub == nullptr ? KeySpecsOf(row.id) : std::span<const KeySpec>();
  reply.Array(specs.size());
  for (const KeySpec& spec : specs) ReplyKeySpec(spec, reply);
  const auto all = sub == nullptr ? SubcommandsOf(row.id) : std::span<const Subcommand>();
  reply.Array(all.size());
  for (const Subcommand& one : all) ReplyInfo(row, &one, reply);
}

void CommandInfo(const Command* row, Reply& reply) {
  if (row == nullptr) return reply.Null();
  ReplyInfo(*row, nullptr, reply);
}

void CommandDocs(const Command& row, Reply& reply) {
  reply.Bulk(row.name);
  reply.Map(3);
  reply.Bulk("summary");
  std::string served;
  constexpr std::uint8_t kKinds[] = {kKv, kRanges, kRegisters, kCrdt, kLww, kSiblings};
  for (const std::uint8_t kind : kKinds) {
    if ((row.kinds & (kind | kDoor)) == 0) continue;
    served += (row.kinds & kDoor) != 0 ? "" : (served.empty() ? "in " : ", ");
    if ((row.kinds & kDoor) == 0) served += KindText(kind);
  }
  reply.Bulk((row.kinds & kDoor) != 0 ? "Served by the connection"
                                      : fmt::format("Served {} keyspaces", served));
  reply.Bulk("since");
  reply.Bulk("7.0.0");
  reply.Bulk("group");
  reply.Bulk(row.group);
}

bool Served(const Command& row) { return row.kinds != kNobody; }

/// The key flags of a subcommand whose first argument is a key; empty for all other requests.
std::string_view SubcommandKeyFlags(const Command& row, Words words) {
  if (words.size() < 3) return "";
  if (row.id == CommandId::kObject) return "RO";
  if (row.id == CommandId::kMemory) return IsWord(words[1], "usage") ? "RO" : "";
  if (row.id == CommandId::kXinfo) return "RO access";
  if (row.id != CommandId::kXgroup) return "";
  if (IsWord(words[1], "setid")) return "RW update";
  return IsWord(words[1], "destroy") || IsWord(words[1], "delconsumer") ? "RW delete" : "RW insert";
}

void GetKeys(Words words, bool flags, Reply& reply) {
  const Words of = words.subspan(2);
  const Command* row = FindCommand(of[0]);
  if (row == nullptr) return reply.Error("ERR Invalid command specified");
  const std::string_view of_subcommand = SubcommandKeyFlags(*row, of);
  if (row->first == 0 && (row->flags & kMovable) == 0 && of_subcommand.empty())
    return reply.Error("ERR The command has no key arguments");
  if (!row->AcceptsWords(of.size()))
    return reply.Error("ERR Invalid number of arguments specified for command");
  const auto keys = KeyPositions(*row, of);
  if (!keys || (keys->empty() && row->group != "scripting"))
    return reply.Error("ERR Invalid arguments specified for command");
  reply.Array(keys->size());
  for (const std::size_t key : *keys) {
    if (flags) reply.Array(2);
    reply.Bulk(of[key]);
    if (!flags) continue;
    const std::string_view known =
        of_subcommand.empty() ? KeyFlags(row->id, of, key) : of_subcommand;
    ReplyKeyFlags(known.empty() ? "RW access" : known, reply);
  }
}

void List(Words words, Reply& reply) {
  const bool filtered = words.size() == 5 && IsWord(words[2], "filterby");
  const bool by_module = filtered && IsWord(words[3], "module");
  const bool by_category = filtered && IsWord(words[3], "aclcat");
  const bool by_pattern = filtered && IsWord(words[3], "pattern");
  if (words.size() != 2 && !by_module && !by_category && !by_pattern)
    return reply.Error("ERR syntax error");
  std::vector<std::string> names;
  const auto add = [&](std::string name) {
    if (!by_pattern || GlobMatch(ToLower(words[4]), name)) names.push_back(std::move(name));
  };
  for (const Command& row : AllCommands()) {
    if (!Served(row) || by_module) continue;
    const auto categories = by_category ? CategoriesOf(row) : std::vector<std::string_view>();
    if (by_category && std::ranges::find(categories, ToLower(words[4])) == categories.end())
      continue;
    add(std::string(row.name));
    for (const Subcommand& sub : SubcommandsOf(row.id))
      add(fmt::format("{}|{}", row.name, sub.name));
  }
  reply.Array(names.size());
  for (const std::string_view name : names) reply.Bulk(name);
}

}  // namespace

void RunCommandCommand(Words words, Reply& reply) {
  const auto all = AllCommands();
  const auto served = static_cast<std::size_t>(std::ranges::count_if(all, Served));
  if (words.size() == 1 || (IsWord(words[1], "info") && words.size() == 2)) {
    reply.Array(served);
    for (const Command& row : all)
      if (Served(row)) CommandInfo(&row, reply);
  } else if (IsWord(words[1], "count")) {
    reply.Integer(static_cast<std::int64_t>(served));
  } else if (IsWord(words[1], "info")) {
    reply.Array(words.size() - 2);
    for (const std::string_view name : words.subspan(2)) CommandInfo(FindCommand(name), reply);
  } else if (IsWord(words[1], "docs")) {
    std::vector<const Command*> rows;
    for (const Command& row : all)
      if (words.size() == 2 && Served(row)) rows.push_back(&row);
    for (const std::string_view name : words.subspan(2))
      if (const Command* row = FindCommand(name)) rows.push_back(row);
    reply.Map(rows.size());
    for (const Command* row : rows) CommandDocs(*row, reply);
  } else if (IsWord(words[1], "list")) {
    List(words, reply);
  } else if (IsWord(words[1], "getkeys") || IsWord(words[1], "getkeysandflags")) {
    GetKeys(words, IsWord(words[1], "getkeysandflags"), reply);
  } else {
    reply.Error(fmt::format("ERR COMMAND {} is not served", ToUpper(words[1])));
  }
}

}  // namespace coterie::door::redis
