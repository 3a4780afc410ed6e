#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "client/json.h"

namespace coterie::cli {

/// Finds the objects whose bytes are not all in a backup of file storage. It needs about 100 bytes
/// of memory for each directory, and for each object above 4 KiB.
class ObjectAudit {
 public:
  /// Takes each row of the backup. Chunks come before the objects, or at most a page after them.
  void Add(std::string_view key, std::string_view value);
  /// One sentence for each of the first 1,000 such objects, and one for the rest.
  std::vector<std::string> Warnings() const;

 private:
  /// The ID and size of each blob.
  using Blobs = std::vector<std::pair<std::string, std::uint64_t>>;
  bool AreSaved(const Blobs& blobs) const;
  std::string NameOf(std::string_view row) const;

  std::unordered_map<std::string, std::uint64_t> saved_bytes_;  // by blob
  std::set<std::string, std::less<>> roots_;
  std::map<std::string, std::string, std::less<>> directories_;  // their rows' keys, by ID
  std::vector<std::pair<std::string, Blobs>> suspects_;          // with their rows' keys
  std::uint64_t more_suspects_ = 0;
};

/// Whether the value of this row of file metadata is a files::Object.
bool IsObjectRow(std::string_view key);

/// In quotes, with \xNN for each byte that is not printable ASCII.
std::string QuotedKey(std::string_view key);

}  // namespace coterie::cli
