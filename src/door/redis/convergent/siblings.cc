// COTERIE SIBLINGS and RESOLVE: strings that were written at the same time.
#include "base/coding.h"
#include "base/text.h"
#include "door/redis/convergent/call.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis::cell_siblings {
namespace {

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
  const auto bytes = text::HexDecode(call[3]);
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
