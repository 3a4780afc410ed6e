// PFADD, PFCOUNT, PFMERGE: on strings that Redis reads as well.
#include <fmt/format.h>

#include <memory>
#include <string>
#include <utility>

#include "model/redis/commands/objects.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/sparse_hyperloglog.h"

namespace coterie::redis::ordered {
namespace {

void Corrupt(const Call& call) { call.reply.Error("INVALIDOBJ Corrupted HLL object detected"); }

/// Whether the object is one, or not there; answers the error if not.
bool IsOne(const Call& call, std::string_view key) {
  const View::Object& object = call.view.Find(key);
  if (!call.Accepts(object, ObjectType::kString)) return false;
  if (object.type == ObjectType::kNone || hll::IsOne(call.view.BytesOf(key))) return true;
  call.reply.Error("WRONGTYPE Key is not a valid HyperLogLog string value.");
  return false;
}

void PfAdd(const Call& call) {
  const View::Object& object = call.view.Find(call[1]);
  if (!IsOne(call, call[1])) return;
  bool changed = object.type == ObjectType::kNone;
  std::string value = changed ? hll::Empty() : std::string(call.view.BytesOf(call[1]));
  for (const std::string_view element : call.words.subspan(2)) {
    const hll::Change change = hll::Add(value, element);
    if (change == hll::Change::kCorrupt) return Corrupt(call);
    changed = changed || change == hll::Change::kDone;
  }
  call.reply.Integer(changed ? 1 : 0);
  if (!changed) return;
  hll::Outdate(value);
  call.view.PutString(call[1], std::move(value), object.expires_at_ms);
}

/// The registers of all keys from words[1] on, joined; nullptr with the error written.
std::unique_ptr<HllRanks> JoinAll(const Call& call, bool& dense) {
  constexpr std::size_t kRecordsPerJoin = 16;  // by the time that it takes
  auto ranks = std::make_unique<HllRanks>();
  for (const std::string_view key : call.words.subspan(1)) {
    const View::Object& object = call.view.Find(key);
    if (!IsOne(call, key)) return nullptr;
    if (object.type == ObjectType::kNone) continue;
    if (Objects* const objects = call.view.objects()) objects->kv().AddWork(kRecordsPerJoin);
    dense = dense || hll::EncodingOf(call.view.BytesOf(key)) == hll::Encoding::kDense;
    if (!hll::Join(*ranks, call.view.BytesOf(key))) return Corrupt(call), nullptr;
  }
  return ranks;
}

// The count that the bytes keep is used, but not brought up to date: that would make a write of
// a read.
void PfCount(const Call& call) {
  const View::Object& object = call.view.Find(call[1]);
  const bool one = object.type == ObjectType::kString && hll::IsOne(call.view.BytesOf(call[1]));
  if (call.size() == 2 && one) {
    const auto kept = hll::KeptCount(call.view.BytesOf(call[1]));
    if (kept) return call.reply.Integer(static_cast<std::int64_t>(*kept));
  }
  bool dense = false;
  const auto ranks = JoinAll(call, dense);
  if (ranks) call.reply.Integer(static_cast<std::int64_t>(HllEstimate(*ranks)));
}

void PfMerge(const Call& call) {
  bool dense = false;
  const auto ranks = JoinAll(call, dense);
  if (!ranks) return;
  const View::Object& target = call.view.Find(call[1]);
  std::string value =
      target.type == ObjectType::kNone ? hll::Empty() : std::string(call.view.BytesOf(call[1]));
  if (dense && hll::MakeDense(value) == hll::Change::kCorrupt) return Corrupt(call);
  for (std::size_t i = 0; i < ranks->size(); ++i) {
    if ((*ranks)[i] > 0) hll::Raise(value, i, (*ranks)[i]);
  }
  hll::Outdate(value);
  call.reply.Ok();
  call.view.PutString(call[1], std::move(value), target.expires_at_ms);
}

void ReplyRanks(const Call& call, std::string_view value) {
  HllRanks ranks{};
  hll::Join(ranks, value);
  call.reply.Array(ranks.size());
  for (const std::uint8_t rank : ranks) call.reply.Integer(rank);
}

/// GETREG and TODENSE make the value dense, as they do in Redis.
void PfDebug(const Call& call) {
  const View::Object& object = call.view.Find(call[2]);
  if (object.type == ObjectType::kNone) {
    return call.reply.Error("ERR The specified key does not exist");
  }
  if (!IsOne(call, call[2])) return;
  const bool registers = IsWord(call[1], "getreg"), dense = IsWord(call[1], "todense");
  if (registers || dense) {
    std::string value(call.view.BytesOf(call[2]));
    const hll::Change change = hll::MakeDense(value);
    if (change == hll::Change::kCorrupt) return Corrupt(call);
    if (registers) ReplyRanks(call, value);
    if (dense) call.reply.Integer(change == hll::Change::kDone ? 1 : 0);
    if (change == hll::Change::kDone) {
      call.view.PutString(call[2], std::move(value), object.expires_at_ms);
    }
    return;
  }
  const bool sparse = hll::EncodingOf(call.view.BytesOf(call[2])) == hll::Encoding::kSparse;
  if (IsWord(call[1], "encoding")) return call.reply.Simple(sparse ? "sparse" : "dense");
  if (!IsWord(call[1], "decode")) {
    return call.reply.Error(fmt::format("ERR Unknown PFDEBUG subcommand '{}'", call[1]));
  }
  if (!sparse) return call.reply.Error("ERR HLL encoding is not sparse");
  call.reply.Bulk(hll::Describe(call.view.BytesOf(call[2])));
}

}  // namespace

Handler HyperLogLogHandler(CommandId id) {
  switch (id) {
    case CommandId::kPfadd:
      return PfAdd;
    case CommandId::kPfcount:
      return PfCount;
    case CommandId::kPfmerge:
      return PfMerge;
    case CommandId::kPfdebug:
      return PfDebug;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
