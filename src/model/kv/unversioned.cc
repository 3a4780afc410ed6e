#include "model/kv/unversioned.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/varint_reader.h"
#include "model/kv/checkpoint.h"
#include "model/kv/mutants.h"

namespace coterie::kv {
namespace {

constexpr std::string_view kStoredFormsRecord = "munversioned";

void VisitImage(const CheckpointImage& image, const storage::SortedRecords::Visitor& visit) {
  std::string name;
  std::string value;
  for (const auto& [record, version, replaced] : image.changes) {
    const auto name_at = [&name, key = record->key()](Revision revision) -> std::string_view {
      name.clear();
      layout::AppendKeyPrefix(name, key);
      PutBigEndian64(name, ~static_cast<std::uint64_t>(revision));
      return name;
    };
    if (replaced != 0 && image.before.MayBeVersioned(replaced) && !COT_KV_MUTANT(kKeepOldVersion)) {
      visit(name_at(replaced), std::nullopt);
    }
    if (version->live()) {
      value.clear();
      PutVarint(value, static_cast<std::uint64_t>(version->mod()));
      layout::AppendVersion(value, version->head(), version->value());
      visit(name_at(0), value);
    } else if (image.before.MayBeUnversioned(replaced)) {
      visit(name_at(0), std::nullopt);
    }
  }
  value.clear();
  PutVarint(value, static_cast<std::uint64_t>(image.after.unversioned_upto));
  PutVarint(value, static_cast<std::uint64_t>(image.after.versioned_upto));
  visit(kRedisMetaRecord, image.redis_meta);
  visit(layout::MetaRecord(), image.meta);
  visit(kStoredFormsRecord, value);
}

}  // namespace

std::optional<layout::ParsedVersion> ParseStoredVersion(std::string_view record,
                                                        std::string_view value) {
  const auto name = layout::ParseKeyRecord(record);
  if (!name) return std::nullopt;
  if (name->revision != 0) return layout::ParseVersion(name->revision, value);
  const auto mod = static_cast<Revision>(GetVarint(value).value_or(0));
  return mod > 0 ? layout::ParseVersion(mod, value) : std::nullopt;
}

Result<StoredForms> LoadStoredForms(const storage::Engine& engine) {
  COT_ASSIGN(const auto bytes, engine.Get(kStoredFormsRecord));
  if (!bytes) return StoredForms();
  VarintReader in(*bytes);
  const StoredForms forms{.unversioned_upto = in.Signed(), .versioned_upto = in.Signed()};
  if (!in.Finished()) return Fail(ErrorCode::kCorruptState, "kv: the record of stored forms");
  return forms;
}

storage::SortedRecords RecordsOf(CheckpointImage image) {
  const auto shared = std::make_shared<CheckpointImage>(std::move(image));
  const auto for_each = [shared](const storage::SortedRecords::Visitor& visit) {
    std::ranges::sort(shared->changes, {}, [](const auto& change) { return change.record->key(); });
    VisitImage(*shared, visit);
  };
  return {.for_each = for_each, .bytes = shared->bytes};
}

}  // namespace coterie::kv
