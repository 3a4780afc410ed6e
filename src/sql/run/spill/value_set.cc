#include "sql/run/spill/value_set.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/knob.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Knob kKeyBlockBytes("sql.value_block_bytes", 1024, 8);

/// Each key is the length of what it shares with the one before, and the rest.
bool BlockHasKey(std::string_view block, std::string_view key) {
  std::string current;
  while (!block.empty()) {
    current.resize(GetVarint(block).value_or(0));
    current += GetLengthPrefixed(block).value_or("");
    if (const int order = key.compare(current); order <= 0) return order == 0;
  }
  return false;
}

}  // namespace

ValueSet::ValueSet(Execution& x, Oid type)
    : type_(type),
      sorter_(std::make_unique<Sorter>(x, std::vector<SortKey>{{.type = type_oid::kBytea}})),
      memory_(x),
      file_(x) {}

SqlStatus ValueSet::Add(const Datum& value) {
  if (value.is_null()) {
    has_null_ = true;
    return {};
  }
  std::string key;
  AppendKey(type_, value, false, key);
  Row row;
  row.emplace_back(std::move(key));
  return sorter_->Add(std::move(row));
}

Task<SqlStatus> ValueSet::Finish() {
  blocks_.emplace_back();
  std::string last;  // no key is empty
  for (;;) {
    COT_CO_ASSIGN(const Batch rows, co_await sorter_->Next(kBatchRows.value()));
    if (rows.empty()) break;
    for (const Row& row : rows) {
      const std::string& key = row[0].text();
      if (key == last) continue;
      auto shared = static_cast<std::size_t>(std::ranges::mismatch(key, last).in1 - key.begin());
      if (blocks_.back().keys.size() >= kKeyBlockBytes.value()) {
        COT_CO_TRY(CloseBlock());
        blocks_.push_back({.least = key.substr(0, shared + 1), .keys = {}});
        shared = 0;
      }
      PutVarint(blocks_.back().keys, shared);
      PutLengthPrefixed(blocks_.back().keys, std::string_view(key).substr(shared));
      last = key;
    }
    COT_CO_TRY(co_await file_.Write());
  }
  sorter_.reset();
  co_return CloseBlock();
}

SqlStatus ValueSet::CloseBlock() {
  Block& block = blocks_.back();
  if (file_.IsDue(memory_.bytes())) block.place = file_.Put(std::exchange(block.keys, {}));
  block.keys.shrink_to_fit();
  return memory_.Take(sizeof(Block) + block.least.size() + block.keys.size());
}

std::size_t ValueSet::BlockOf(std::string_view key) const {
  const auto least = [](const Block& block) -> std::string_view { return block.least; };
  const auto after = std::ranges::upper_bound(blocks_, key, {}, least);
  return static_cast<std::size_t>(after - blocks_.begin()) - 1;
}

std::optional<bool> ValueSet::TryContains(std::string_view key) const {
  const std::size_t at = BlockOf(key);
  if (at == loaded_at_) return BlockHasKey(loaded_, key);
  if (blocks_[at].place.size > 0) return std::nullopt;
  return BlockHasKey(blocks_[at].keys, key);
}

Task<SqlResult<bool>> ValueSet::Contains(std::string key) {
  if (const std::optional<bool> known = TryContains(key)) co_return *known;
  const std::size_t at = BlockOf(key);
  COT_CO_ASSIGN(loaded_, co_await file_.Get(blocks_[at].place));
  loaded_at_ = at;
  co_return BlockHasKey(loaded_, key);
}

}  // namespace coterie::sql
