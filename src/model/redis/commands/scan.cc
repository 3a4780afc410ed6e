#include "model/redis/commands/scan.h"

#include <algorithm>
#include <charconv>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/pick.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

constexpr Knob kPage{"redis.keys_page", 1000};

std::optional<std::uint64_t> ParseCursor(std::string_view text) {
  std::uint64_t cursor = 0;
  const char* end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, cursor);
  if (text.empty() || error != std::errc() || at != end) return std::nullopt;
  return cursor;
}

void Scan(const Call& call) {
  const auto request = ParseScan(call, 1, "", true);
  if (!request) return;
  auto page = call.objects().Keys(request->after, static_cast<std::size_t>(request->count));
  std::erase_if(page.keys, [&](const std::string& key) {
    return !request->Matches(key) ||
           (request->type && ToText(call.view.Find(key).type) != *request->type);
  });
  ReplyCursor(call, "", *request, std::move(page.next));
  call.reply.Array(page.keys.size());
  for (const auto& key : page.keys) call.reply.Bulk(key);
}

void Keys(const Call& call) {
  std::vector<std::string> found;
  std::optional<std::string> after;
  do {
    auto page = call.objects().Keys(std::move(after), kPage.value());
    for (auto& key : page.keys) {
      if (GlobMatch(call[1], key)) found.push_back(std::move(key));
    }
    after = std::move(page.next);
  } while (after);
  call.reply.Array(found.size());
  for (const auto& key : found) call.reply.Bulk(key);
}

void DbSize(const Call& call) {
  call.reply.Integer(static_cast<std::int64_t>(call.objects().KeyCount()));
}

void RandomKey(const Call& call) {
  const auto key = PickKey(call.objects());
  if (!key) return call.reply.Null();
  call.reply.Bulk(*key);
}

void Flush(const Call& call) {
  const bool known = call.size() == 1 ||
                     (call.size() == 2 && (IsWord(call[1], "sync") || IsWord(call[1], "async")));
  if (!known) return call.SyntaxError();
  call.objects().Flush();
  call.reply.Ok();
}

}  // namespace

bool ScanRequest::Matches(std::string_view name) const {
  return !pattern || GlobMatch(*pattern, name);
}

std::optional<ScanRequest> ParseScan(const Call& call, std::size_t first, std::string_view scan,
                                     bool type_allowed) {
  const auto cursor = ParseCursor(call[first]);
  if (!cursor) return call.reply.Error("ERR invalid cursor"), std::nullopt;
  ScanRequest request;
  for (std::size_t i = first + 1; i < call.size(); i += 2) {
    const std::string_view word = call[i];
    if (IsWord(word, "novalues")) {
      if (call.command.id != CommandId::kHscan) {
        return call.reply.Error("ERR NOVALUES option can only be used in HSCAN"), std::nullopt;
      }
      request.values = false;
      --i;  // it has no argument
      continue;
    }
    if (i + 1 == call.size()) return call.SyntaxError(), std::nullopt;
    if (IsWord(word, "count")) {
      const auto count = ParseInteger(call[i + 1]);
      if (!count) return call.NotInteger(), std::nullopt;
      if (*count < 1) return call.SyntaxError(), std::nullopt;
      request.count = std::min(*count, ScanRequest::kCountMax);
    } else if (IsWord(word, "match")) {
      request.pattern = std::string(call[i + 1]);
    } else if (type_allowed && IsWord(word, "type")) {
      request.type = ToLower(call[i + 1]);
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  if (*cursor == 0) return request;
  if (auto position = call.view.cursors().Find(scan, *cursor)) {
    request.after = std::move(position->after);
    request.restarts = position->restarts;
    return request;
  }
  call.reply.Error("ERR that cursor is not kept by this node: begin again at 0");
  return std::nullopt;
}

void ReplyCursor(const Call& call, std::string_view scan, const ScanRequest& request,
                 std::optional<std::string> next) {
  call.reply.Array(2);
  call.reply.Bulk(
      next ? std::to_string(call.view.cursors().Keep(scan, std::move(*next), request.restarts))
           : "0");
}

void ScanElements(const Call& call, ObjectType type, std::size_t words_each,
                  const std::function<void(const Objects::Element&)>& reply) {
  const std::string scan = std::string(ToText(type)).append(call[1]);
  const auto request = ParseScan(call, 2, scan, false);
  if (!request || !call.Accepts(call.view.Find(call[1]), type)) return;
  const auto count = static_cast<std::size_t>(request->count);
  auto elements = call.objects().Elements(call[1], request->after, count, /*long_values=*/false);
  std::optional<std::string> next;
  if (elements.size() == count) next = elements.back().first;
  std::erase_if(elements, [&](const auto& element) { return !request->Matches(element.first); });
  ReplyCursor(call, scan, *request, std::move(next));
  call.reply.Array((request->values ? words_each : 1) * elements.size());
  const bool long_values = request->values && call.view.Find(call[1]).long_values;
  for (auto& element : elements) {
    if (long_values && element.second.empty())
      element.second = call.objects().Get(call[1], element.first).value_or("");
    request->values ? reply(element) : call.reply.Bulk(element.first);
  }
}

Handler KeyspaceHandler(CommandId id) {
  switch (id) {
    case CommandId::kScan:
      return Scan;
    case CommandId::kKeys:
      return Keys;
    case CommandId::kDbsize:
      return DbSize;
    case CommandId::kRandomkey:
      return RandomKey;
    case CommandId::kFlushdb:
    case CommandId::kFlushall:
      return Flush;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
