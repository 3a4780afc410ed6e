#include "model/kv/minitransaction.h"

#include <algorithm>
#include <vector>

#include "base/assert.h"
#include "base/coding.h"
#include "base/varint_reader.h"
#include "model/kv/apply.h"
#include "model/kv/command_options.h"
#include "model/redis/keys/key_record.h"

namespace coterie::kv {
namespace {

// Fields 8 and 9 of Command, as bytes: a program that does not know them stops at them, as at any
// other.
constexpr char kTag = 8 << 3 | 2;
constexpr char kTogetherTag = 9 << 3 | 2;

constexpr unsigned kFateMask = 3;
constexpr unsigned kComparedBit = 4;
constexpr unsigned kAbsentBit = 8;
constexpr unsigned kReplacedBit = 16;
constexpr unsigned kBits = 32;  // of an item's first byte

bool HasValue(const MiniItem& item) {
  return item.fate == MiniItem::kPut || item.fate == MiniItem::kSpliced;
}

std::optional<Head> TakeReplaced(std::string_view& items) {
  VarintReader in(items);
  const Head head{.mod = in.Signed(),
                  .create = in.Signed(),
                  .version = in.Signed(),
                  .value_bytes = in.Varint()};
  items = in.rest();
  const bool sound = in.ok() && head.create > 0 && head.create <= head.mod && head.live() &&
                     head.version < INT64_MAX && head.value_bytes <= UINT32_MAX;
  return sound ? std::optional(head) : std::nullopt;
}

/// The prefixes of the records that `items` may prewrite: those of a dropped identity whose mark
/// they compare and keep. Only one Redis command creates records there, so what it knew to be
/// absent still is, whatever else has changed.
std::vector<std::string> PrewrittenPrefixes(const std::vector<MiniItem>& items) {
  for (const MiniItem& item : items) {
    if (item.fate != MiniItem::kKept || item.compared.value_or(0) == 0) continue;
    const auto owner = redis::ordered::ParseDroppedRecord(item.key);
    if (owner && owner->generated()) return {OwnedPrefix('e', *owner), OwnedPrefix('s', *owner)};
  }
  return {};
}

}  // namespace

void AppendSplice(std::string& splices, std::size_t offset, std::size_t erased,
                  std::string_view inserted) {
  PutVarint(splices, offset);
  PutVarint(splices, erased);
  PutLengthPrefixed(splices, inserted);
}

bool SplicesFit(std::string_view splices, std::size_t value_bytes) {
  for (VarintReader in(splices); !in.rest().empty();) {
    const std::uint64_t offset = in.Varint();
    const std::uint64_t erased = in.Varint();
    const std::string_view inserted = in.View();
    if (!in.ok() || offset > value_bytes || erased > value_bytes - offset) return false;
    value_bytes = value_bytes - erased + inserted.size();
  }
  return true;
}

void ApplySplices(std::string_view splices, std::string& value) {
  for (VarintReader in(splices); !in.rest().empty();) {
    const std::uint64_t offset = in.Varint();
    const std::uint64_t erased = in.Varint();
    value.replace(offset, erased, in.View());
  }
}

void AppendItem(std::string& items, const MiniItem& item) {
  unsigned bits = item.fate;
  if (item.compared) bits |= kComparedBit;
  if (item.absent) bits |= kAbsentBit;
  if (item.replaced) bits |= kReplacedBit;
  items.push_back(static_cast<char>(bits));
  PutLengthPrefixed(items, item.key);
  if (item.compared) PutVarint(items, static_cast<std::uint64_t>(*item.compared));
  if (const std::optional<Head>& head = item.replaced) {
    for (const std::int64_t number : {head->mod, head->create, head->version}) {
      PutVarint(items, static_cast<std::uint64_t>(number));
    }
    PutVarint(items, head->value_bytes);
  }
  if (HasValue(item)) PutLengthPrefixed(items, item.value);
}

std::string EncodeMinitransaction(const Minitransaction& transaction) {
  std::string head;
  PutVarint(head, static_cast<std::uint64_t>(transaction.decided_at) << 1 |
                      (transaction.then_only ? 1 : 0));
  std::string command;
  command.reserve(transaction.items.size() + head.size() + 11);
  command.push_back(transaction.events_together ? kTogetherTag : kTag);
  PutVarint(command, head.size() + transaction.items.size());
  command += head;
  command += transaction.items;
  return command;
}

void PutEventsTogether(std::string& command) {
  if (command.front() == kTag) command.front() = kTogetherTag;
}

std::optional<Minitransaction> DecodeMinitransaction(std::string_view command) {
  if (command.empty()) return std::nullopt;
  const bool together = command.front() == kTogetherTag;
  if (!together && command.front() != kTag) return std::nullopt;
  TakeOptions(command);
  command.remove_prefix(1);
  auto in = GetLengthPrefixed(command);
  const auto head = in && command.empty() ? GetVarint(*in) : std::nullopt;
  if (!head) return std::nullopt;
  return Minitransaction{static_cast<Revision>(*head >> 1), (*head & 1) != 0, together, *in};
}

std::optional<MiniItem> NextItem(std::string_view& items) {
  if (items.empty()) return std::nullopt;
  const auto bits = static_cast<unsigned char>(items.front());
  items.remove_prefix(1);
  const auto key = GetLengthPrefixed(items);
  const unsigned fate = bits & kFateMask;
  if (!key || key->empty() || bits >= kBits) return std::nullopt;
  MiniItem item{.key = *key,
                .compared = {},
                .absent = (bits & kAbsentBit) != 0,
                .fate = static_cast<MiniItem::Fate>(fate),
                .value = {}};
  if ((bits & kComparedBit) != 0) {
    const auto revision = GetVarint(items);
    if (!revision) return std::nullopt;
    item.compared = static_cast<Revision>(*revision);
  }
  if ((bits & kReplacedBit) != 0) {
    item.replaced = TakeReplaced(items);
    if (!item.replaced) return std::nullopt;
  }
  if (HasValue(item)) {
    const auto value = GetLengthPrefixed(items);
    if (!value) return std::nullopt;
    item.value = *value;
  }
  return item;
}

Result<Applier::Response> Applier::Apply(const Minitransaction& transaction,
                                         const KeyRanges* kept) {
  std::vector<MiniItem> items;
  bool writes = false;
  for (std::string_view rest = transaction.items; !rest.empty();) {
    const auto item = NextItem(rest);
    if (!item || item->fate == MiniItem::kSpliced ||
        (!items.empty() && items.back().key >= item->key)) {
      return Fail(ErrorCode::kMalformed, "minitransaction");
    }
    items.push_back(*item);
    if (item->fate == MiniItem::kKept) continue;
    writer_.state().cache.Expect(item->key);
    writes = true;
  }
  writer_.AbsorbReplaced();
  if (transaction.events_together) writer_.PutEventsTogether();
  // A revision is one state, the same on every replica: what was read of it is still so.
  const bool same = transaction.decided_at == writer_.state().meta.revision;
  etcdserverpb::TxnResponse response;
  response.set_succeeded(same || !transaction.then_only);
  std::vector<Head> before(items.size());
  std::vector<std::string> prewritten;
  if (!same && writer_.state().redis_model()) prewritten = PrewrittenPrefixes(items);
  for (std::size_t i = 0; i < items.size() && response.succeeded(); ++i) {
    const MiniItem& item = items[i];
    const bool changes = item.fate != MiniItem::kKept;
    if (same ? !changes || item.absent : !changes && !item.compared) continue;
    const auto holds_it = [&item](const std::string& prefix) {
      return item.key.starts_with(prefix);
    };
    if (item.absent && !item.compared && std::ranges::any_of(prewritten, holds_it)) continue;
    COT_ASSIGN(before[i], Old(item.key));
    const Revision mod = before[i].live() ? before[i].mod : 0;
    if (!same && item.compared && mod != *item.compared) response.set_succeeded(false);
    if (kept != nullptr && !kept->Contains(item.key)) before[i] = {};
  }
  if (kept != nullptr && response.succeeded()) COT_TRY(writer_.Clear(*kept));
  for (std::size_t i = 0; i < items.size() && response.succeeded(); ++i) {
    const MiniItem& item = items[i];
    if (item.fate == MiniItem::kPut) {
      writer_.Put(item.key, item.value, before[i], 0);
    } else if (item.fate == MiniItem::kDeleted && before[i].live()) {
      writer_.Delete(item.key, before[i]);
    } else if (item.fate == MiniItem::kDeleted) {
      writer_.DeleteAbsent(item.key);
    }
  }
  // The leader predicts the revision, and WATCH must notice a key that came and went in it.
  if (writes && response.succeeded() && writer_.state().redis_model()) writer_.ForceRevision();
  response.mutable_header()->set_revision(writer_.current());
  return response;
}

}  // namespace coterie::kv
