#include "model/kv/staged_txn.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "model/kv/apply.h"
#include "model/kv/command_options.h"
#include "model/kv/range_reader.h"
#include "model/kv/staged_outcomes.h"

namespace coterie::kv {
namespace {

constexpr char kStagedTag = 13 << 3 | 2;

// A part is applied in one turn. Linearizable reads wait for at most one step.
constexpr std::size_t kPartItemsMax = 512;
constexpr std::size_t kPartBytesMax = 256U << 10;
constexpr std::size_t kStageBytesMax = 256U << 10;
constexpr std::uint64_t kPartsOfStep = 8;
constexpr std::uint64_t kStagedPartsMax = 1U << 16;
constexpr std::size_t kOutcomesKept = 32;
constexpr std::uint32_t kLargeRevisionChanges = 20'000;

std::string PartRecord(std::uint64_t part) {
  std::string record = "s";
  PutBigEndian64(record, part);
  return record;
}

template <std::size_t Count>
std::optional<std::array<std::uint64_t, Count>> GetVarints(std::string_view& in) {
  std::array<std::uint64_t, Count> numbers{};
  for (std::uint64_t& number : numbers) {
    const auto read = GetVarint(in);
    if (!read) return std::nullopt;
    number = *read;
  }
  return numbers;
}

void SaveStaged(Writer& writer) {
  const StagedTxn& txn = writer.state().staged;
  std::string bytes;
  for (const std::uint64_t number :
       {std::uint64_t{txn.phase}, txn.id, txn.term.value, txn.parts, txn.compare_parts, txn.next,
        std::uint64_t{txn.changes}, static_cast<std::uint64_t>(txn.revision)}) {
    PutVarint(bytes, number);
  }
  writer.PutRecord(std::string(kStagedTxnRecord), std::move(bytes));
}

void DropParts(Writer& writer, std::uint64_t until) {
  StagedTxn& txn = writer.state().staged;
  for (; txn.next < until; ++txn.next) writer.DeleteRecord(PartRecord(txn.next));
}

void EndStaged(Writer& writer, StagedTxn::Phase phase) {
  StagedTxn& txn = writer.state().staged;
  DropParts(writer, txn.parts);
  txn.phase = phase;
  txn.revision = writer.current();
}

/// False: the command does not continue what is staged, or is malformed.
bool StageParts(Writer& writer, const StagedCommand& stage, Term term) {
  StagedTxn& txn = writer.state().staged;
  std::vector<std::string_view> parts;
  for (std::string_view rest = stage.parts; !rest.empty();) {
    auto items = GetLengthPrefixed(rest);
    if (!items) return false;
    parts.push_back(*items);
    while (!items->empty()) {
      const auto item = NextItem(*items);
      if (!item) return false;
      if (item->fate != MiniItem::kSpliced) continue;
      if (!writer.state().redis_model() || !DecodePatch(item->value)) return false;
    }
  }
  if (stage.part == 0) {
    if (txn.phase == StagedTxn::kCommitted || txn.phase == StagedTxn::kFailed) {
      std::vector<StagedTxn>& earlier = writer.state().staged_earlier;
      if (earlier.size() == kOutcomesKept) earlier.erase(earlier.begin());
      earlier.push_back(txn);
    }
    DropParts(writer, txn.parts);
    txn = {.phase = StagedTxn::kStaging, .id = stage.id, .term = term};
  }
  if (txn.phase != StagedTxn::kStaging || txn.id != stage.id || txn.parts != stage.part ||
      txn.parts + parts.size() > kStagedPartsMax) {
    return false;
  }
  for (const std::string_view items : parts) {
    writer.PutRecord(PartRecord(txn.parts++), std::string(items));
  }
  return true;
}

bool BeginCommit(Writer& writer, const StagedCommand& commit) {
  StagedTxn& txn = writer.state().staged;
  if (txn.phase != StagedTxn::kStaging || txn.id != commit.id || txn.parts != commit.part ||
      commit.compare_parts >= txn.parts) {
    return false;
  }
  const bool unchanged = commit.decided_at == writer.state().meta.revision;
  if (commit.then_only && !unchanged) {
    EndStaged(writer, StagedTxn::kFailed);
    return false;
  }
  txn.phase = StagedTxn::kCommitting;
  txn.compare_parts = commit.compare_parts;
  if (unchanged) DropParts(writer, txn.compare_parts);
  return true;
}

/// Scans what a part has deleted, so that the first reader does not step over all of it in one
/// turn.
Status LearnDeadRange(Writer& writer, std::string_view first, std::string_view last) {
  History::Stop stop{.records_max = 4 * kPartItemsMax, .next = {}};
  const auto until_live = [](const VersionView&) { return false; };
  return writer.history().Scan(first, std::string(last) + '\0', writer.next(), until_live, stop);
}

/// The base is read at the store's revision, which no part changes. So neither the order of the
/// items nor a restart between two parts affects the result.
Status PutPatched(Writer& writer, const MiniItem& item, const Head& old) {
  const Patch patch = DecodePatch(item.value).value_or(Patch());
  const std::string_view key = patch.base.empty() ? item.key : patch.base;
  COT_ASSIGN(const Head head, writer.history().At(key, writer.state().meta.revision));
  COT_ASSIGN(auto base, writer.history().VersionAt(key, head.mod));
  if (!head.live() || !base || !SplicesFit(patch.splices, base->value.size())) {
    return Fail(ErrorCode::kCorruptState, "kv: a staged patch does not fit its record");
  }
  ApplySplices(patch.splices, base->value);
  writer.Put(item.key, base->value, old, 0);
  return Ok();
}

/// Checks or writes the next part, and ends the transaction if that decides it.
Status ApplyPart(Writer& writer) {
  StoreState& state = writer.state();
  StagedTxn& txn = state.staged;
  COT_ASSIGN(const auto part, state.engine->Get(PartRecord(txn.next)));
  if (!part) return Fail(ErrorCode::kCorruptState, "kv: a staged part is missing");
  const bool compares = txn.next < txn.compare_parts;
  std::vector<std::string_view> deleted;
  std::string_view items = *part;
  while (const auto item = NextItem(items)) {
    COT_ASSIGN(const Head old, writer.history().At(item->key, state.meta.revision));
    if (compares) {
      if (!item->compared || *item->compared == (old.live() ? old.mod : 0)) continue;
      EndStaged(writer, StagedTxn::kFailed);
      return Ok();
    }
    if (item->fate == MiniItem::kPut) writer.Put(item->key, item->value, old, 0);
    if (item->fate == MiniItem::kSpliced) COT_TRY(PutPatched(writer, *item, old));
    if (item->fate != MiniItem::kDeleted || !old.live()) continue;
    writer.Delete(item->key, old);
    deleted.push_back(item->key);
  }
  if (deleted.size() == kPartItemsMax) {
    COT_TRY(LearnDeadRange(writer, deleted.front(), deleted.back()));
  }
  DropParts(writer, txn.next + 1);
  if (txn.next == txn.parts) EndStaged(writer, StagedTxn::kCommitted);
  return Ok();
}

}  // namespace

std::string EncodeStaged(const StagedCommand& staged) {
  std::string head;
  for (const std::uint64_t number :
       {std::uint64_t{staged.kind}, staged.id, staged.part, staged.compare_parts,
        static_cast<std::uint64_t>(staged.decided_at), std::uint64_t{staged.then_only}}) {
    PutVarint(head, number);
  }
  std::string command(1, kStagedTag);
  PutVarint(command, head.size() + staged.parts.size());
  command += head;
  command += staged.parts;
  return command;
}

std::optional<StagedCommand> DecodeStaged(std::string_view command) {
  if (!command.starts_with(kStagedTag)) return std::nullopt;
  TakeOptions(command);
  command.remove_prefix(1);
  auto in = GetLengthPrefixed(command);
  const auto numbers = in && command.empty() ? GetVarints<6>(*in) : std::nullopt;
  if (!numbers) return std::nullopt;
  const auto [kind, id, part, compare_parts, decided_at, then_only] = *numbers;
  if (kind < StagedCommand::kStage || kind > StagedCommand::kStep) return std::nullopt;
  return StagedCommand{.kind = static_cast<StagedCommand::Kind>(kind),
                       .id = id,
                       .part = part,
                       .compare_parts = compare_parts,
                       .decided_at = static_cast<Revision>(decided_at),
                       .then_only = then_only != 0,
                       .parts = *in};
}

std::string EncodePatch(const Patch& patch) {
  std::string bytes;
  PutLengthPrefixed(bytes, patch.base);
  bytes += patch.splices;
  return bytes;
}

std::optional<Patch> DecodePatch(std::string_view bytes) {
  const auto base = GetLengthPrefixed(bytes);
  if (!base) return std::nullopt;
  return Patch{.base = *base, .splices = bytes};
}

std::optional<StagedTxn> ParseStagedTxn(std::string_view bytes) {
  const auto numbers = GetVarints<8>(bytes);
  if (!numbers || !bytes.empty()) return std::nullopt;
  const auto [phase, id, term, parts, compare_parts, next, changes, revision] = *numbers;
  if (phase > StagedTxn::kFailed || parts > kStagedPartsMax) return std::nullopt;
  return StagedTxn{.phase = static_cast<StagedTxn::Phase>(phase),
                   .id = id,
                   .term = Term(term),
                   .parts = parts,
                   .compare_parts = compare_parts,
                   .next = next,
                   .changes = static_cast<std::uint32_t>(changes),
                   .revision = static_cast<Revision>(revision)};
}

const StagedTxn& StagedTxnOf(const Store& store) { return RangeReader::StateOf(store).staged; }

std::optional<StagedTxn> FindStagedTxn(const Store& store, std::uint64_t id) {
  const StoreState& state = RangeReader::StateOf(store);
  if (state.staged.id == id) return state.staged;
  const auto found = std::ranges::find(state.staged_earlier, id, &StagedTxn::id);
  return found == state.staged_earlier.end() ? std::nullopt : std::optional(*found);
}

Revision LastLargeRevision(const Store& store) {
  return RangeReader::StateOf(store).large_revision;
}

std::string EncodeNextStep(const StagedTxn& txn) {
  return EncodeStaged(
      {.kind = StagedCommand::kStep, .id = txn.id, .part = txn.next + kPartsOfStep});
}

void StagedTxnBuilder::Compare(std::string_view key, Revision revision) {
  COT_ASSERT(!compare_parts_);
  Add({.key = key, .compared = revision});
}

void StagedTxnBuilder::Write(std::string_view key, std::optional<std::string_view> value) {
  BeginWrites();
  Add({.key = key,
       .fate = value ? MiniItem::kPut : MiniItem::kDeleted,
       .value = value.value_or(std::string_view())});
}

void StagedTxnBuilder::WritePatch(std::string_view key, std::string_view patch,
                                  std::size_t value_bytes) {
  BeginWrites();
  patched_bytes_ += value_bytes;
  Add({.key = key, .fate = MiniItem::kSpliced, .value = patch});
}

void StagedTxnBuilder::BeginWrites() {
  if (compare_parts_) return;
  EndPart();
  compare_parts_ = part_count_;
}

void StagedTxnBuilder::Add(const MiniItem& item) {
  AppendItem(items_, item);
  if (++item_count_ == kPartItemsMax || items_.size() + patched_bytes_ >= kPartBytesMax) EndPart();
}

void StagedTxnBuilder::EndPart() {
  if (items_.empty()) return;
  PutLengthPrefixed(parts_, items_);
  items_.clear();
  item_count_ = 0;
  patched_bytes_ = 0;
  ++part_count_;
  if (parts_.size() >= kStageBytesMax) EndStage();
}

void StagedTxnBuilder::EndStage() {
  if (parts_.empty()) return;
  stages_.push_back(EncodeStaged({.id = id_, .part = staged_parts_, .parts = parts_}));
  parts_.clear();
  staged_parts_ = part_count_;
}

std::vector<std::string> StagedTxnBuilder::TakeStages() {
  EndPart();
  EndStage();
  return std::exchange(stages_, {});
}

std::string StagedTxnBuilder::Commit(Revision decided_at, bool then_only) const {
  return EncodeStaged({.kind = StagedCommand::kCommit,
                       .id = id_,
                       .part = part_count_,
                       .compare_parts = compare_parts_.value_or(part_count_),
                       .decided_at = decided_at,
                       .then_only = then_only});
}

// The progress is in the same batch as its writes. A replica that crashes in the middle of a step
// goes on from there and reaches the same state as the others.
Status Applier::AdvanceStaged(const model::StateMachine::Command& command) {
  StoreState& state = writer_.state();
  StagedTxn& txn = state.staged;
  if (txn.phase == StagedTxn::kStaging && txn.term < command.term) {
    EndStaged(writer_, StagedTxn::kFailed);
    SaveStaged(writer_);
  }
  if (txn.phase != StagedTxn::kCommitting) return Ok();
  writer_.EndBatch();
  const auto staged = DecodeStaged(command.payload);
  const bool step = staged && staged->kind == StagedCommand::kStep;
  if (step && staged->id != txn.id) return Ok();
  const std::uint64_t until = step ? staged->part : txn.parts;
  if (txn.next >= until) return Ok();
  // Every command that leaves it committing ends its batch, so nothing was changed in this one.
  writer_.Resume(txn.changes);
  const bool in_turns = state.options.apply_records_max > 0;
  do {
    COT_TRY(ApplyPart(writer_));
  } while (!in_turns && txn.phase == StagedTxn::kCommitting && txn.next < until);
  if (txn.phase == StagedTxn::kCommitting) {
    txn.changes = writer_.Pause();
    paused_ = txn.next < until;
  } else {
    if (txn.changes >= kLargeRevisionChanges) state.large_revision = txn.revision;
    writer_.EndCommand();
    paused_ = in_turns && !step;
  }
  SaveStaged(writer_);
  return Ok();
}

Result<Applier::Response> Applier::Apply(const StagedCommand& staged, Term term) {
  etcdserverpb::TxnResponse response;
  response.mutable_header()->set_revision(writer_.current());
  if (staged.kind == StagedCommand::kStep) return response;  // AdvanceStaged has taken it
  response.set_succeeded(staged.kind == StagedCommand::kStage ? StageParts(writer_, staged, term)
                                                              : BeginCommit(writer_, staged));
  SaveStaged(writer_);
  writer_.EndBatch();
  return response;
}

}  // namespace coterie::kv
