#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/knob.h"
#include "model/redis/commands/kv.h"
#include "model/redis/commands/view.h"
#include "model/redis/keys/pack.h"

namespace coterie::redis::ordered {

/// A pack of several elements normally ends here. Readers accept packs of any size.
inline constexpr Knob kPackBytesMax{"redis.pack_bytes", 4096, 24};

/// Unpacking or splitting a pack writes elements that no command has changed. A transaction over
/// very many keys has no memory for that, and leaves it to a later write.
inline bool KeepsPacked(const KvTransaction& kv, const View::Object& object) {
  constexpr Knob kRepackingOperationsMax{"redis.repacking_operations", 512, 2};
  return kv.large() && !object.unstored && kv.operations() > kRepackingOperationsMax.value();
}
/// The size beyond which a pack of `object` is unpacked or split.
inline std::size_t PackBytesMax(const KvTransaction& kv, const View::Object& object) {
  return (KeepsPacked(kv, object) ? 4 : 1) * kPackBytesMax.value();
}

/// The elements of a list or stream with Packing::kChunks. All names have one length.
///
/// A chunk is a pack that is never empty. Its record is named by its *anchor*, the first element
/// that it had, and so keeps its name while it grows or shrinks at either end. A chunk's anchor and
/// elements all sort before those of the next chunk. Object::pack holds the first and the last
/// anchor, so the ends of the collection need no scan.
class PackChunks {
 public:
  /// `ranked`: names are positions, and the counts for NameAt are maintained.
  PackChunks(KvTransaction& kv, View::Object& object, bool ranked)
      : kv_(kv), object_(object), ranked_(ranked) {}

  /// Valid until the next call.
  std::optional<std::string_view> Find(std::string_view name) const;
  /// Visits chunks from the place of `name` on, towards the end opposite to `from`. `visit` returns
  /// how many more elements it may want; 0 ends the scan.
  void Scan(std::string_view name, KvTransaction::From from,
            const std::function<std::size_t(std::string_view pack)>& visit) const;
  /// Requires: `ranked`, and `index` is less than Object::count.
  std::string NameAt(std::size_t index) const;

  /// Stores `pack` as new chunks. Requires: it sorts between the existing ones, or beyond them.
  void AddChunks(std::string_view pack);
  /// Inserts or replaces an element. `last`: it is known to sort behind all others.
  void Put(std::string_view name, std::string_view value, bool last);
  void EraseBetween(std::string_view first, std::string_view last);

 private:
  bool empty() const { return object_.pack.empty(); }
  std::string_view head() const {
    return std::string_view(object_.pack).substr(0, object_.pack.size() / 2);
  }
  std::string_view tail() const {
    return std::string_view(object_.pack).substr(object_.pack.size() / 2);
  }
  bool IsInner(std::string_view anchor) const { return head() < anchor && anchor < tail(); }
  std::string RecordOf(std::string_view anchor) const {
    return ElementRecord(object_.identity, anchor);
  }
  std::string_view AnchorOf(std::string_view record) const {
    return ElementOf(object_.identity, record);
  }

  // Chunks are passed by the names of their records.
  /// Valid until another chunk is read.
  std::string_view Read(const std::string& chunk) const;
  /// The chunk that has `name`, or may take it. Requires: not empty().
  std::string Locate(std::string_view name) const;
  /// The records behind `chunk`, as seen from that end.
  KeyRange Beyond(const std::string& chunk, KvTransaction::From from) const;
  /// Requires: `range` has a chunk.
  std::string Nearest(const KeyRange& range, KvTransaction::From from) const;
  /// Replaces `span` by at most one element.
  void Splice(const std::string& chunk, PackSpan span, std::string_view element);
  /// Replaces the chunk by `pack`, of which the parts that do not fit become new chunks.
  void Split(const std::string& chunk, std::string_view pack);
  /// `successor`: the chunk that takes its place at an end, or "" if that is not known.
  void EraseIn(const std::string& chunk, std::string_view first, std::string_view last,
               std::string successor);
  void EraseChunksBetween(const std::string& low, const std::string& high);
  /// Adds to the stored counts, which cover the chunks between the first and the last.
  void AddToCounts(std::string_view anchor, std::int64_t elements);
  void CountChunk(std::string_view anchor, std::int64_t sign);
  void RefuseAsCorrupt() const;

  KvTransaction& kv_;
  View::Object& object_;
  const bool ranked_;
};

}  // namespace coterie::redis::ordered
