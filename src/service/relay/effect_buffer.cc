#include "service/relay/effect_buffer.h"

#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "service/relay/layout.h"
#include "service/relay/mutants.h"

namespace coterie::relay {

namespace {
constexpr Knob kEffectChunkBytes("relay.chunk_bytes", 64U << 10, 64);
constexpr std::size_t kListedDestinationsMax = 64;
}  // namespace

EffectBuffer::EffectBuffer(Random& random, clock::HybridTime now)
    : seed_(random.Next()), began_(now) {
  PutBigEndian64(id_, now.value);
  PutBigEndian64(id_, seed_);
}

void EffectBuffer::Add(effects::Effect effect) {
  const std::size_t bytes = effect.ByteSizeLong();
  pending_bytes_ += bytes;
  total_bytes_ += bytes;
  has_consumed_ = has_consumed_ || effect.has_offset() || effect.has_ack();
  if (destinations_.size() <= kListedDestinationsMax) destinations_.insert(DestinationOf(effect));
  *pending_.add_effects() = std::move(effect);
}

bool EffectBuffer::is_full() const { return pending_bytes_ >= kEffectChunkBytes.value(); }

std::optional<EffectBuffer::Row> EffectBuffer::TakeChunk() {
  if (pending_.effects().empty()) return std::nullopt;
  Row row{.key = ChunkKey(id_, chunks_++), .value = pending_.SerializeAsString()};
  pending_ = {};
  pending_bytes_ = 0;
  return row;
}

void EffectBuffer::DropUnwritten() {
  pending_ = {};
  total_bytes_ -= std::exchange(pending_bytes_, 0);
}

std::optional<EffectBuffer::Row> EffectBuffer::TakeCommit(clock::HybridTime now) {
  if (pending_.effects().empty() && !has_chunks()) return std::nullopt;
  if (has_chunks()) pending_.set_chunks(id_);
  commit_key_ = CommitKey(COT_RELAY_MUTANT(kOrdersByCall) ? began_ : now, id_);
  return Row{.key = commit_key_, .value = pending_.SerializeAsString()};
}

std::vector<std::string> EffectBuffer::destinations() const {
  if (destinations_.size() > kListedDestinationsMax) return {};
  return {destinations_.begin(), destinations_.end()};
}

}  // namespace coterie::relay
