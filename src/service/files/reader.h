#pragma once

#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "service/files/fragments.h"

namespace coterie::files {

/// nullopt: it has been collected.
Task<FileResult<std::optional<Chunk>>> LoadChunk(Service* service, std::string id);

/// Reads stripes [first, end) of a chunk. Each stripe can come from other fragments, so damage in
/// several of them is tolerated as long as it is in different frames. The stripes stay
/// those of `chunk`, also if it is converted to another redundancy meanwhile.
class ChunkReader {
 public:
  ChunkReader(Service& service, std::string id, Chunk chunk, std::uint32_t first,
              std::uint32_t end);
  bool done() const { return stripe_ >= end_; }
  /// The first `cells` of the next stripe; 0: its data cells. Error ServiceUnavailable.
  Task<FileResult<std::vector<std::string>>> Next(std::size_t cells = 0);
  /// Reads on from the fragments of that row of the chunk.
  void SwitchTo(Chunk stored);

 private:
  struct Source {
    Fragment fragment;
    std::optional<FragmentReader> reader{};
  };
  void OrderSources();
  Task<bool> ReadFragments(std::vector<std::string>* cells);
  Task<bool> ReadRestored(std::vector<std::string>* cells);
  Task<FileStatus> ReadConverted(std::vector<std::string>* cells);

  Service& service_;
  const std::string id_;
  Chunk chunk_;
  std::uint32_t stripe_;
  const std::uint32_t end_;
  std::list<Source> sources_;               // the best first
  std::unique_ptr<ChunkReader> converted_;  // of the stored stripes, if those differ
  std::string buffer_;                      // what it has read beyond the last stripe
  std::uint64_t skip_ = 0;                  // at the front of `buffer_`
};

/// Reads bytes [offset, offset + length) of an object, which must have them and outlive this.
class ObjectReader {
 public:
  ObjectReader(Service& service, const Object& object, std::uint64_t offset, std::uint64_t length)
      : service_(service), object_(object), offset_(offset), left_(length) {}
  /// At most one frame; "" at the end. Error ServiceUnavailable.
  Task<FileResult<std::string>> Next();

 private:
  Task<FileStatus> Refill();

  Service& service_;
  const Object& object_;
  int blob_ = 0;
  std::uint64_t offset_;  // in that blob
  std::uint64_t left_;
  std::optional<ChunkReader> chunk_;
  std::deque<std::string> cells_;
  std::uint64_t skip_ = 0;  // at the front of `cells_`
};

}  // namespace coterie::files
