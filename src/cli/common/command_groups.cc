#include "cli/common/command_groups.h"

#include <array>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/items.h"

namespace coterie::cli {
namespace {

struct CommandTopic {
  std::string_view title;
  std::string_view commands;
};

constexpr auto kCommandTopics = std::to_array<CommandTopic>({
    {"Run nodes", "start,demo,etcd"},
    {"Manage a cluster", "status,jobs,node,keyspace,shard,settings,set,upgrade,context"},
    {"Read and write data", "kv,fs,stream,group,queue,events,feed,view,bft"},
    {"Run workflows", "txn,saga,breakers"},
    {"Connect services", "mesh"},
    {"Security", "auth,login,logout,user,role,cert,encryption,audit"},
    {"Back up and migrate", "backup,recover,import"},
    {"Diagnose and test", "doctor,debug,errors,verify,bench,fault,sim"},
});

struct CommandAlias {
  std::string_view parent;  // empty: below any command
  std::string_view name;
  std::string_view aliases;
};

// The spellings that users bring from etcdctl, kubectl, docker and Kafka's tools.
constexpr auto kCommandAliases = std::to_array<CommandAlias>({
    {"", "list", "ls"},
    {"", "ls", "list"},
    {"", "show", "describe"},
    {"", "describe", "show"},
    {"", "remove", "delete,rm"},
    {"", "drop", "delete,rm"},
    {"", "delete", "del"},
    {"bft", "swap", "cas"},
    {"context", "add", "create"},
    {"keyspace", "lead", "move-leader"},
    {"role", "add", "create"},
    {"user", "add", "create"},
    {"user", "password", "passwd"},
});

}  // namespace

std::vector<CommandGroup> GroupedCommands(const Command& parent) {
  std::vector<CommandGroup> groups;
  std::vector<const Command*> rest = parent.Subcommands();
  if (parent.is_root()) {
    for (const CommandTopic& topic : kCommandTopics) {
      CommandGroup group{.title = topic.title, .commands = {}};
      for (const std::string& name : ItemsIn(topic.commands)) {
        const Command* command = parent.FindSubcommand(name);
        if (std::erase(rest, command) > 0) group.commands.push_back(command);
      }
      if (!group.commands.empty()) groups.push_back(std::move(group));
    }
  }
  if (!rest.empty()) {
    groups.push_back({groups.empty() ? "Commands" : "Other commands", std::move(rest)});
  }
  return groups;
}

std::vector<std::string> CommandAliases(std::string_view parent, std::string_view name) {
  for (const CommandAlias& row : kCommandAliases) {
    if (row.name == name && (row.parent.empty() || row.parent == parent)) {
      return ItemsIn(row.aliases);
    }
  }
  return {};
}

}  // namespace coterie::cli
