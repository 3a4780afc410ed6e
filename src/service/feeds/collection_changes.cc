#include "service/feeds/collection_changes.h"

#include <cstddef>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "model/kv/client_view.h"
#include "model/redis/keys/key_record.h"
#include "model/redis/keys/pack.h"

namespace coterie::node {
namespace {

namespace keys = redis::ordered;

constexpr std::size_t kCollectionStepBytes = 256U << 10;
constexpr std::size_t kPackedStepBytes = 32U << 10;  // up to 3,000 elements

/// An absent collection has no identity.
keys::KeyRecord CollectionIn(const std::optional<std::string>& head) {
  return head ? keys::DecodeKeyRecord(*head).value_or(keys::KeyRecord()) : keys::KeyRecord();
}

/// The stored and the shown prefix of a collection's elements, and of the chunks of long ones.
std::map<std::string, std::string> ElementPrefixes(std::string_view key,
                                                   const keys::KeyRecord& collection) {
  std::map<std::string, std::string> prefixes;
  const auto owner = keys::Identity::Parse(collection.identity);
  if (!owner || collection.body.empty()) return prefixes;
  const auto add = [&](char section, std::string_view kind) {
    prefixes.emplace(keys::OwnedPrefix(section, *owner).append(kind),
                     keys::OwnedPrefix(section, keys::Identity::OfName(key)).append(kind));
  };
  const auto flags = static_cast<unsigned char>(collection.body.front());
  add('e', "");
  if ((flags & keys::kLongValuesFlag) != 0) add('s', "v");
  if ((flags & keys::kLongNamesFlag) != 0) add('n', "");
  return prefixes;
}

feed::Change ChangeNamed(std::string record) {
  feed::Change change;
  change.set_key(std::move(record));
  return change;
}

bool IsOfElements(std::string_view prefix) {
  return prefix.starts_with(keys::OwnedPrefix('e', {}));
}

feed::Change OneSidedChange(std::string record, std::string value, bool removed) {
  feed::Change change = ChangeNamed(std::move(record));
  *(removed ? change.mutable_before() : change.mutable_after()) = std::move(value);
  return change;
}

/// The elements that one revision's records held before and after it, by name.
class ElementVersions {
 public:
  /// `stored` is the value of the record `name`, or a pack. It must outlive this.
  void Add(bool after, bool packed, std::string_view name, std::string_view stored) {
    const auto side = after ? &Versions::after : &Versions::before;
    if (!packed) elements_[name].*side = stored;
    for (keys::PackReader in(stored); packed && in.Next();) elements_[in.name()].*side = in.value();
  }

  /// `rewritten(name)`: whether an element with equal versions counts as changed.
  std::vector<feed::Change> Changes(const std::string& prefix, const auto& rewritten) const {
    std::vector<feed::Change> changes;
    for (const auto& [name, versions] : elements_) {
      if (versions.before == versions.after && !rewritten(name)) continue;
      feed::Change& change = changes.emplace_back(ChangeNamed(std::string(prefix).append(name)));
      if (versions.before) change.set_before(std::string(*versions.before));
      if (versions.after) change.set_after(std::string(*versions.after));
    }
    return changes;
  }

 private:
  struct Versions {
    std::optional<std::string_view> before, after;
  };
  std::map<std::string_view, Versions> elements_;
};

}  // namespace

CollectionChanges::CollectionChanges(std::vector<kv::StoredChange> stored) {
  std::map<std::string, kv::StoredChange> heads;  // by key
  ByRecord elements;
  for (kv::StoredChange& change : stored) {
    const auto key = kv::KeyOfHead(change.record);
    if (!key) {
      elements[change.record] = &change;
      continue;
    }
    // A conversion deletes one record of the key, and creates another.
    kv::StoredChange& head = heads[*key];
    head.revision = change.revision;
    if (change.before) head.before = std::move(change.before);
    if (change.after) head.after = std::move(change.after);
  }
  // Every change of an element writes its head too. Other elements are garbage that is purged.
  for (const auto& [key, head] : heads) {
    const keys::KeyRecord before = CollectionIn(head.before);
    const keys::KeyRecord after = CollectionIn(head.after);
    if (before.identity == after.identity) {
      AddChangedElements(key, head, elements);
    } else {
      AddAllElements(key, head, /*removed=*/true);
      AddAllElements(key, head, /*removed=*/false);
    }
    feed::Change header = ChangeNamed(std::string(keys::kHeaderPrefix) + key);
    if (head.before) header.set_before(std::string(before.body));
    if (head.after) header.set_after(std::string(after.body));
    parts_.push_back({.change = std::move(header)});
  }
}

void CollectionChanges::AddChangedElements(const std::string& key, const kv::StoredChange& head,
                                           const ByRecord& changed) {
  using keys::Packing;
  const keys::KeyRecord before = CollectionIn(head.before);
  const keys::KeyRecord after = CollectionIn(head.after);
  auto prefixes = ElementPrefixes(key, before);
  prefixes.merge(ElementPrefixes(key, after));
  for (const auto& [prefix, shown] : prefixes) {
    const Packing was = IsOfElements(prefix) ? before.packing : Packing::kNone;
    const Packing is = IsOfElements(prefix) ? after.packing : Packing::kNone;
    ElementVersions versions;
    if (was == Packing::kInline) versions.Add(false, true, {}, before.pack);
    if (is == Packing::kInline) versions.Add(true, true, {}, after.pack);
    for (auto at = changed.lower_bound(prefix);
         at != changed.end() && at->first.starts_with(prefix); ++at) {
      const kv::StoredChange& record = *at->second;
      const std::string_view name = at->first.substr(prefix.size());
      if (record.before) versions.Add(false, was == Packing::kChunks, name, *record.before);
      if (record.after) versions.Add(true, is == Packing::kChunks, name, *record.after);
    }
    // A pack is written with all its elements. Of a long value, only the chunks differ.
    const auto rewritten = [&](std::string_view name) {
      if (was != Packing::kChunks) return was == Packing::kNone;
      std::string first_chunk = keys::OwnedPrefix('s', {}).append(after.identity) + 'v';
      PutLengthPrefixed(first_chunk, name);
      PutBigEndian64(first_chunk, 0);
      return changed.contains(first_chunk);
    };
    for (feed::Change& change : versions.Changes(shown, rewritten)) {
      parts_.push_back({.change = std::move(change)});
    }
  }
}

void CollectionChanges::AddAllElements(const std::string& key, const kv::StoredChange& head,
                                       bool removed) {
  const keys::KeyRecord collection = CollectionIn(removed ? head.before : head.after);
  for (const auto& [prefix, shown] : ElementPrefixes(key, collection)) {
    if (collection.packing == keys::Packing::kInline) {
      for (keys::PackReader in(collection.pack); in.Next();) {
        parts_.push_back({.change = OneSidedChange(std::string(shown).append(in.name()),
                                                   std::string(in.value()), removed)});
      }
      return;
    }
    parts_.push_back(
        {.change = ChangeNamed(shown),
         .stored_prefix = prefix,
         .removed = removed,
         .packed = collection.packing == keys::Packing::kChunks && IsOfElements(prefix)});
    parts_.back().progress.revision = removed ? head.revision - 1 : head.revision;
  }
}

runtime::Task<Result<std::vector<feed::Change>>> CollectionChanges::Next(const KvClient* keyspace) {
  std::vector<feed::Change> changes;
  for (; !done() && parts_.front().stored_prefix.empty(); parts_.pop_front()) {
    changes.push_back(std::move(parts_.front().change));
  }
  if (done() || !changes.empty()) co_return changes;
  Part& part = parts_.front();
  KvScan scan{.key = part.stored_prefix,
              .range_end = keys::WithPrefix(part.stored_prefix).end,
              .bytes_max = part.packed ? kPackedStepBytes : kCollectionStepBytes};
  COT_CO_ASSIGN(KvClient::ScanStep step,
                co_await keyspace->ScanCollections(std::move(scan), part.progress,
                                                   kv::CollectionRecords::kElements));
  for (auto& [record, value] : step.items) {
    const auto add = [&](std::string_view name, std::string bytes) {
      changes.push_back(OneSidedChange(std::string(part.change.key()).append(name),
                                       std::move(bytes), part.removed));
    };
    if (part.packed) {
      for (keys::PackReader in(value); in.Next();) add(in.name(), std::string(in.value()));
    } else {
      add(std::string_view(record).substr(part.stored_prefix.size()), std::move(value));
    }
  }
  part.progress = std::move(step.progress);
  if (part.progress.done) parts_.pop_front();
  co_return changes;
}

}  // namespace coterie::node
