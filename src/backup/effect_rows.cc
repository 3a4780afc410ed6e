#include "backup/effect_rows.h"

#include <algorithm>
#include <set>

#include "backup/selective_restore.h"
#include "backup/state_rows.h"
#include "base/coding.h"
#include "base/text.h"
#include "service/relay/layout.h"

namespace coterie::cli {
namespace {

bool IsRepeatableBatch(std::string_view key) {
  const std::optional<std::string> destination = relay::DestinationOfBatch(key);
  if (!destination || destination->empty()) return false;
  effects::Effect record, ack;
  record.mutable_record();
  ack.mutable_ack();
  return destination->front() != relay::DestinationOf(record).front() &&
         destination->front() != relay::DestinationOf(ack).front();
}

/// An empty message stands in for a damaged one, which the relay of the restored database reports.
template <class Message>
Message ParseRelayRow(const std::string& value) {
  return relay::ParseRow<Message>(value).value_or(Message());
}

bool IsRepeated(const std::string& batch_row, std::uint64_t removed_ms,
                const EffectRows::Repeats& repeats) {
  const auto batch = ParseRelayRow<effects::Batch>(batch_row);
  if (batch.effects().empty() || !batch.effects(0).has_invalidation())
    return removed_ms >= repeats.since_ms;
  const auto since = repeats.caches_since_ms.find(batch.effects(0).invalidation().keyspace());
  return since != repeats.caches_since_ms.end() && removed_ms >= since->second;
}

}  // namespace

std::string RelayStateKey() { return relay::StateKey(); }

std::vector<std::string> CachesOfRelay(std::string_view state) {
  const auto parsed = ParseRelayRow<effects::RelayState>(std::string(state));
  return {parsed.caches().begin(), parsed.caches().end()};
}

std::optional<ArchivedWrite> ParseArchivedWrite(std::string_view bytes) {
  const auto at_ms = GetFixed64(bytes);
  if (!at_ms || bytes.empty()) return std::nullopt;
  const bool put = bytes.front() != '\0';
  bytes.remove_prefix(1);
  const auto key = GetLengthPrefixed(bytes);
  if (!key) return std::nullopt;
  return ArchivedWrite{*at_ms, *key, put ? std::optional(bytes) : std::nullopt};
}

Result<EffectRows> EffectRows::Read(OpenBackup& backup, const BackedUpKeyspace& database,
                                    std::uint64_t until_ms, const Repeats& repeats) {
  EffectRows rows;
  const auto take_row = [&rows](const storage::BackupRecord& record,
                                const BlockPlace&) -> Result<bool> {
    COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
    if (row.key.starts_with(relay::kKeyPrefix)) rows.Put(row.key, row.value);
    if (row.key == relay::StateKey()) rows.copied_caches_ = CachesOfRelay(row.value);
    return true;
  };
  COT_TRY(VisitRecords(backup, database.parts, take_row));
  const auto take_write = [&](const storage::BackupRecord& record,
                              const BlockPlace&) -> Result<bool> {
    if (record.kind == storage::BackupKind::kMoment) {
      const auto moment = DecodeMoment(record.bytes);
      return !moment || moment->at.at_ms <= until_ms;
    }
    const auto write = ParseArchivedWrite(record.bytes);
    if (!write) return Fail(ErrorCode::kDamagedBackup, "a write of the archive");
    if (write->at_ms > until_ms || !write->key.starts_with(relay::kKeyPrefix)) return true;
    if (write->value) {
      rows.Put(write->key, *write->value);
    } else if (const auto found = rows.rows_.find(write->key); found != rows.rows_.end()) {
      auto removed = rows.rows_.extract(found);
      if (IsRepeatableBatch(write->key) && IsRepeated(removed.mapped(), write->at_ms, repeats))
        rows.removed_.insert(std::move(removed));
    }
    return true;
  };
  COT_TRY(VisitRecords(backup, database.changes, take_write));
  return rows;
}

void EffectRows::Put(std::string_view key, std::string_view value) {
  if (const auto acked = relay::ParseAckKey(key)) {
    std::int64_t& end = acked_[{acked->topic, acked->partition}];
    end = std::max(end, acked->offset + 1);
    return;
  }
  const bool is_needed = key == relay::StateKey() || key.starts_with(relay::ConsumedPrefix()) ||
                         key.starts_with(relay::UndeliveredPrefix()) || IsRepeatableBatch(key);
  rows_[std::string(key)] = is_needed ? value : std::string_view();
}

std::uint64_t EffectRows::last_number() const {
  const auto state = rows_.find(relay::StateKey());
  return state == rows_.end() ? 0 : ParseRelayRow<effects::RelayState>(state->second).last_number();
}

void EffectRows::AddConsumedEnds(ConsumedEnds& ends) const {
  for (const auto& [partition, end] : acked_) ends[partition] = std::max(ends[partition], end);
  for (const auto& [key, value] : rows_) {
    if (!key.starts_with(relay::ConsumedPrefix())) continue;
    std::string_view rest = std::string_view(key).substr(relay::ConsumedPrefix().size());
    const auto topic = GetLengthPrefixed(rest);
    if (!topic) continue;
    std::int64_t& end = ends[{std::string(*topic), relay::NumberOfKey(key)}];
    end = std::max(end, ParseRelayRow<effects::Consumed>(value).next());
  }
}

RowChanges EffectRows::Redelivery() const {
  const auto stored = rows_.find(relay::StateKey());
  if (stored == rows_.end()) return {};
  std::set<std::string> refused;
  for (const auto& [key, value] : rows_) {
    if (key.starts_with(relay::UndeliveredPrefix()))
      refused.insert(ParseRelayRow<effects::Undelivered>(value).effect().event().id());
  }
  auto state = ParseRelayRow<effects::RelayState>(stored->second);
  RowChanges changes;
  for (const auto& [key, value] : removed_) {
    auto batch = ParseRelayRow<effects::Batch>(value);
    auto& all = *batch.mutable_effects();
    // An event's position in its batch is its sequence number, so a listed one leaves a gap.
    for (effects::Effect& effect : all) {
      if (effect.has_event() && refused.contains(effect.event().id()))
        effect.mutable_event()->clear_id();
    }
    if (all.empty() || rows_.contains(key)) continue;
    state.set_backlog_bytes(state.backlog_bytes() + batch.ByteSizeLong());
    state.set_backlog_effects(state.backlog_effects() + static_cast<std::uint64_t>(all.size()));
    changes[key] = batch.SerializeAsString();
  }
  if (!changes.empty()) changes[stored->first] = state.SerializeAsString();
  return changes;
}

RowChanges EffectRows::WithoutPending() const {
  RowChanges changes;
  for (const auto& [key, value] : rows_) {
    if (key != relay::StateKey() && !key.starts_with(relay::ConsumedPrefix())) changes[key].reset();
  }
  if (changes.empty()) return changes;
  effects::RelayState state;
  state.set_last_number(last_number());
  changes[relay::StateKey()] = state.SerializeAsString();
  return changes;
}

std::int64_t RelayProducerIn(const BackupManifest& manifest, const BackedUpKeyspace& database) {
  return relay::ProducerOfKeyspace(text::ParseUnsigned(manifest.cluster_id, 16).value_or(0),
                                   ShardId(database.parts.front().identity));
}

}  // namespace coterie::cli
