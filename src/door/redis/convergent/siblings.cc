// COTERIE SIBLINGS and RESOLVE: strings that were written at the same time.
#include "base/coding.h"
#include "door/redis/convergent/call.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis::cell_siblings {
namespace {

std::optional<std::string> FromHex(std::string_view hex) {
  if (hex.size() % 2 != 0) return std::nullopt;
  std::string bytes;
  for (std::size_t i = 0; i < hex.size(); i += 2) {
    int byte = 0;
    for (const char c : hex.substr(i, 2)) {
      const bool digit = c >= '0' && c <= '9';
      const bool letter = c >= 'a' && c <= 'f';
      if (!digit && !letter) return std::nullopt;
      byte = byte * 16 + (digit ? c - '0' : c - 'a' + 10);
    }
    bytes.push_back(static_cast<char>(byte));
  }
  return bytes;
}

void Siblings(CellCall& call) {
  const ShardId shard = call.IdOf(call[2]);
  if (!call.Expect(shard, call[2], cells::ObjectType::kString)) return;
  const cells::Store::Siblings siblings = call.store.GetSiblings(shard, call[2]);
  std::string context;
  clock::Put(context, siblings.context);
  call.reply.Map(2);
  call.reply.Bulk("context");
  call.reply.Bulk(Hex(context));
  call.reply.Bulk("values");
  call.reply.Array(siblings.values.size());
  for (const std::string& value : siblings.values) call.reply.Bulk(value);
}

void Resolve(CellCall& call) {
  const ShardId shard = call.IdOf(call[2]);
  if (!call.Expect(shard, call[2], cells::ObjectType::kString)) return;
  const auto bytes = FromHex(call[3]);
  clock::VersionVector context;
  std::string_view rest = bytes ? std::string_view(*bytes) : std::string_view();
  if (!bytes || !clock::Get(rest, context) || !rest.empty())
    return call.reply.Error("ERR the context is not one that COTERIE SIBLINGS gave");
  Status status;
  const auto make = [&](cells::Edit& edit) {
    status = edit.SetStringOver(call[2], context, call[4]);
  };
  if (!call.Write(call[2], make)) return;
  if (!status) return call.reply.Error(status.error());
  call.reply.Ok();
}

}  // namespace

void Coterie(CellCall& call) {
  if (IsWord(call[1], "siblings")) return Siblings(call);
  Resolve(call);
}

}  // namespace coterie::door::redis::cell_siblings
