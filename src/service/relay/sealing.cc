#include "service/relay/sealing.h"

#include <algorithm>

#include "base/knob.h"
#include "model/streams/batch.h"
#include "service/relay/layout.h"

namespace coterie::relay {

namespace {
constexpr Knob kSealedBytesMax("relay.batch_bytes", 256U << 10, 128);
/// A destination gets each batch within one timeout, some of them effect by effect.
constexpr Knob kSealedEffectsMax("relay.batch_effects", 1000, 2);
/// The attributes, and six varints.
constexpr std::size_t kRecordOverheadBytes = 1 + (5 * 5) + 10;
constexpr std::size_t kHeaderOverheadBytes = 10;
}  // namespace

std::size_t BatchBytesOf(const effects::Record& record) {
  std::size_t bytes = kRecordOverheadBytes + record.key().size() + record.value().size();
  for (const effects::Header& header : record.headers())
    bytes += kHeaderOverheadBytes + header.name().size() + header.value().size();
  return bytes;
}

void Sealer::Add(effects::Effect effect) {
  resolved_ += effect.resolved();
  std::string destination = DestinationOf(effect);
  if (destination.empty()) return;
  const std::size_t bytes =
      effect.has_record() ? BatchBytesOf(effect.record()) : effect.ByteSizeLong();
  const auto [place, is_first] = open_.try_emplace(destination);
  OpenBatch& open = place->second;
  if (is_first) {
    open.bytes_max = kSealedBytesMax.value();
    if (effect.has_record())
      open.bytes_max = std::min(open.bytes_max, limit_of_(effect.record().topic()));
  }
  if (is_first || open.bytes + bytes > open.bytes_max ||
      std::cmp_greater_equal(batches_[open.index].batch.effects_size(),
                             kSealedEffectsMax.value())) {
    open.index = batches_.size();
    open.bytes = streams::kBatchHeadBytes;
    batches_.push_back({.destination = std::move(destination)});
  }
  open.bytes += bytes;
  *batches_[open.index].batch.add_effects() = std::move(effect);
}

std::vector<SealedBatch> Sealer::Finish(std::int64_t producer, std::uint64_t now_ms,
                                        std::uint64_t* last_number) {
  for (SealedBatch& one : batches_) {
    one.number = ++*last_number;
    one.batch.set_producer(producer);
    one.batch.set_sealed_ms(now_ms);
    one.bytes = one.batch.ByteSizeLong();
  }
  open_.clear();
  return std::exchange(batches_, {});
}

}  // namespace coterie::relay
