#include "storage/engine.h"

namespace coterie::storage {

namespace {

class BatchIngestion final : public Ingestion {
 public:
  BatchIngestion(Engine& engine, SortedRecords records)
      : engine_(engine), records_(std::move(records)) {}
  Result<bool> Poll() override {
    COT_TRY(engine_.Write(BatchOf(records_)));
    return true;
  }

 private:
  Engine& engine_;
  const SortedRecords records_;
};

}  // namespace

Batch BatchOf(const SortedRecords& records) {
  Batch batch;
  records.for_each([&batch](std::string_view key, std::optional<std::string_view> value) {
    if (value) {
      batch.Put(std::string(key), std::string(*value));
    } else {
      batch.Delete(std::string(key));
    }
  });
  return batch;
}

Status Engine::WriteShared(Batch batch, std::vector<ValueRest> rests) {
  for (const ValueRest& rest : rests) batch.Extend(rest.change, rest.bytes.view());
  return Write(std::move(batch));
}

std::unique_ptr<Iterator> Engine::IterateHeads(std::string lower, std::string upper,
                                               const ReadView* view) const {
  return Iterate(std::move(lower), std::move(upper), view);
}

std::unique_ptr<Iterator> Engine::IteratePacked(std::string lower, std::string upper) const {
  return Iterate(std::move(lower), std::move(upper));
}

std::unique_ptr<Ingestion> Engine::Ingest(SortedRecords records) {
  return std::make_unique<BatchIngestion>(*this, std::move(records));
}

Result<std::optional<Engine::Record>> Engine::FirstVersion(std::string_view prefix) const {
  std::string first(prefix);
  first.append(kVersionBytes, '\0');
  std::string end(prefix);
  end.append(kVersionBytes + 1, '\xff');
  const std::unique_ptr<Iterator> it = Iterate(std::move(first), std::move(end));
  it->SeekToFirst();
  COT_TRY(it->status());
  if (!it->Valid()) return std::optional<Record>();
  return Record{std::string(it->key()), std::string(it->value())};
}

}  // namespace coterie::storage
