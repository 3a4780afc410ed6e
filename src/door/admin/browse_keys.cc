// Lists keys and shows their values, as Redis sees them.
#include <utility>
#include "base/text.h"
#include "client/json.h"
#include "door/admin/call.h"
#include "door/admin/reply.h"
#include "node/kind/key_commands.h"

namespace coterie::door::admin {
namespace {

constexpr std::size_t kShownValueBytes = 64u << 10;

runtime::Task<Result<std::string>> RunKeyCommand(const Call* call, std::vector<std::string> words) {
  node::KeyCommands* const commands =
      call->parts.doors == nullptr ? nullptr : KeyCommandsOf(*call->parts.doors);
  if (commands == nullptr)
    co_return Fail(ErrorCode::kUnimplemented,
                   "Browsing keys needs a node with a Redis listener (redis_listen).");
  node::KeyCommands::Asked asked{.keyspace = call->name(), .words = std::move(words)};
  COT_CO_ASSIGN(const auto reply, co_await commands->RunIn(nullptr, std::move(asked)));
  co_return reply.value_or("");
}

/// Reads the beginning of a value of that type.
std::vector<std::string> PreviewCommand(const std::string& type, const std::string& key) {
  if (type == "list") return {"LRANGE", key, "0", "99"};
  if (type == "zset") return {"ZRANGE", key, "0", "99", "WITHSCORES"};
  if (type == "stream") return {"XRANGE", key, "-", "+", "COUNT", "100"};
  if (type == "hash" || type == "set")
    return {type == "hash" ? "HSCAN" : "SSCAN", key, "0", "COUNT", "100"};
  return {"GET", key};
}

}  // namespace

AsyncResponse ListKeys(Call* call) {
  const std::string prefix = call->QueryText("prefix");
  COT_CO_TRY(call->PermitReading(access::Prefix(prefix)));
  std::string pattern;
  for (const char c : prefix)
    pattern += std::string_view("*?[]\\").contains(c) ? std::string{'\\', c} : std::string{c};
  const std::vector<std::string> scan{"SCAN",  std::string(call->Query("cursor").value_or("0")),
                                      "MATCH", pattern + '*',
                                      "COUNT", "200"};
  COT_CO_ASSIGN(const std::string reply, co_await RunKeyCommand(call, scan));
  COT_CO_ASSIGN(const cli::Json page, cli::Json::Parse(reply));
  const std::string& cursor = page[0].Text();
  co_return JsonReply({{"keys", json::Value::Raw(page[1].ToText())},
                       {"cursor", json::OrNull(cursor == "0" ? "" : cursor)}});
}

AsyncResponse GetKeyValue(Call* call) {
  const std::string key = call->QueryText("key");
  COT_CO_TRY(call->PermitReading(access::OneKey(key)));
  const std::vector<std::string> words{"TYPE", key};
  COT_CO_ASSIGN(const std::string type, co_await RunKeyCommand(call, words));
  if (type == "none") co_return Fail(ErrorCode::kKeyNotFound, key);
  COT_CO_ASSIGN(std::string value, co_await RunKeyCommand(call, PreviewCommand(type, key)));
  if (type == "hash" || type == "set") {
    COT_CO_ASSIGN(const cli::Json page, cli::Json::Parse(value));
    value = page[1].ToText();
  }
  co_return JsonReply({{"type", type},
                       {"value", value.substr(0, kShownValueBytes)},
                       {"truncated", value.size() > kShownValueBytes}});
}

}  // namespace coterie::door::admin
