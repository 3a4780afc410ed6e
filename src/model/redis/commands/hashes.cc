// Of hashes, what `types/` does not have.
#include <cmath>
#include <optional>
#include <string>

#include "model/redis/commands/objects.h"
#include "model/redis/commands/scan.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

bool IsHash(const Call& call, std::string_view key) {
  return call.Accepts(call.view.Find(key), ObjectType::kHash);
}

void HSetNx(const Call& call) {
  if (!IsHash(call, call[1])) return;
  if (call.objects().Contains(call[1], call[2])) return call.reply.Integer(0);
  call.objects().Put(call[1], ObjectType::kHash, call[2], std::string(call[3]));
  call.reply.Integer(1);
}

void HIncrByFloat(const Call& call) {
  const auto amount = ParseLongDouble(call[3]);
  if (!amount) return call.NotFloat();
  if (std::isinf(*amount)) return call.reply.Error("ERR value is NaN or Infinity");
  if (!IsHash(call, call[1])) return;
  const auto value = call.objects().Get(call[1], call[2]);
  const auto old = value ? ParseLongDouble(*value) : 0;
  if (!old) return call.reply.Error("ERR hash value is not a float");
  const long double sum = *old + *amount;
  if (std::isnan(sum) || std::isinf(sum)) {
    return call.reply.Error("ERR increment would produce NaN or Infinity");
  }
  std::string text = FormatLongDouble(sum);
  call.reply.Bulk(text);
  call.objects().Put(call[1], ObjectType::kHash, call[2], std::move(text));
}

void HScan(const Call& call) {
  ScanElements(call, ObjectType::kHash, 2, [&](const Objects::Element& element) {
    call.reply.Bulk(element.first);
    call.reply.Bulk(element.second);
  });
}

}  // namespace

Handler HashHandler(CommandId id) {
  switch (id) {
    case CommandId::kHsetnx:
      return HSetNx;
    case CommandId::kHincrbyfloat:
      return HIncrByFloat;
    case CommandId::kHscan:
      return HScan;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
