#include "model/streams/producers.h"

#include <fmt/format.h>

#include "model/streams/mutants.h"
#include "model/streams/relay_producer.h"

namespace coterie::streams {

namespace {
// Sequences are 31 bits wide: after the greatest comes 0.
std::int32_t After(std::int32_t sequence, std::int32_t records) {
  const std::uint32_t sum =
      static_cast<std::uint32_t>(sequence) + static_cast<std::uint32_t>(records);
  return static_cast<std::int32_t>(sum & 0x7fffffff);
}
}  // namespace

Result<std::optional<std::int64_t>> FindRepeated(const std::optional<ProducerRecord>& known,
                                                 const BatchHead& batch) {
  if (!known) return std::nullopt;
  if (IsRelayProducer(batch.producer) && !known->batches().empty()) {
    const ProducerRecord::Batch& newest = *known->batches().rbegin();
    const bool is_new = RelayBatchNumber(batch.producer_epoch, batch.sequence) >
                        RelayBatchNumber(known->epoch(), newest.first());
    if (is_new) return std::nullopt;
    return newest.offset();
  }
  if (batch.producer_epoch < known->epoch()) {
    return Fail(ErrorCode::kProducerFenced,
                fmt::format("epoch {} after {}", batch.producer_epoch, known->epoch()));
  }
  if (known->batches().empty()) return std::nullopt;
  if (batch.producer_epoch > known->epoch()) {
    if (batch.sequence == 0 || COT_STREAMS_MUTANT(kTakeAnySequence)) return std::nullopt;
    return Fail(ErrorCode::kOutOfSequence,
                fmt::format("{} is the first of epoch {}", batch.sequence, batch.producer_epoch));
  }
  const std::int32_t last = After(batch.sequence, batch.last_delta);
  for (const ProducerRecord::Batch& before : known->batches()) {
    if (before.first() != batch.sequence || before.last() != last) continue;
    if (COT_STREAMS_MUTANT(kStoreRepeated)) return std::nullopt;
    return before.offset();
  }
  const std::int32_t expected = After(known->batches().rbegin()->last(), 1);
  if (batch.sequence == expected || COT_STREAMS_MUTANT(kTakeAnySequence)) return std::nullopt;
  return Fail(ErrorCode::kOutOfSequence, fmt::format("{} instead of {}", batch.sequence, expected));
}

void Remember(ProducerRecord& producer, const BatchHead& batch, std::int64_t offset) {
  const bool forgets =
      producer.epoch() != batch.producer_epoch || COT_STREAMS_MUTANT(kKnowNewestOnly);
  if (forgets) producer.clear_batches();
  producer.set_epoch(batch.producer_epoch);
  if (producer.batches_size() == kRememberedBatches) {
    producer.mutable_batches()->erase(producer.batches().begin());
  }
  ProducerRecord::Batch& last = *producer.add_batches();
  last.set_first(batch.sequence);
  last.set_last(After(batch.sequence, batch.last_delta));
  last.set_offset(offset);
}

}  // namespace coterie::streams
