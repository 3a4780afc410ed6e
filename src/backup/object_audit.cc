#include "backup/object_audit.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/coding.h"
#include "client/json.h"
#include "model/files/rows.h"

namespace coterie::cli {
namespace {

constexpr std::size_t kSuspectsMax = 100'000;
constexpr std::size_t kNamedObjectsMax = 1000;

bool IsRowOf(std::string_view key, files::Table table) {
  return key.starts_with(files::RowKey(table));
}

}  // namespace

bool IsObjectRow(std::string_view key) {
  using enum files::Table;
  return std::ranges::any_of(std::array{kObjects, kParts, kUploads, kVersions},
                             [key](files::Table table) { return IsRowOf(key, table); });
}

std::string QuotedKey(std::string_view key) {
  std::string text = "'";
  for (const char c : key) {
    const auto byte = static_cast<unsigned char>(c);
    const bool plain = byte >= ' ' && byte <= '~' && c != '\\' && c != '\'';
    text += plain ? std::string(1, c) : fmt::format("\\x{:02x}", byte);
  }
  return text + "'";
}

void ObjectAudit::Add(std::string_view key, std::string_view value) {
  const auto parse = [value](google::protobuf::MessageLite& message) {
    return message.ParseFromArray(value.data(), static_cast<int>(value.size()));
  };
  const auto blob = [key] { return std::string(files::RestOf(key).substr(0, files::kIdBytes)); };
  if (IsRowOf(key, files::Table::kInline)) {
    saved_bytes_[blob()] += value.size();
  } else if (files::Chunk chunk; IsRowOf(key, files::Table::kChunks) && parse(chunk)) {
    saved_bytes_[blob()] += chunk.size();
  } else if (files::Bucket bucket; IsRowOf(key, files::Table::kBuckets) && parse(bucket)) {
    roots_.insert(bucket.root());
  } else if (files::Object object; IsObjectRow(key) && parse(object)) {
    if (!object.directory().empty()) directories_.emplace(object.directory(), key);
    Blobs blobs;
    for (const files::Blob& each : object.blobs()) {
      if (!each.id().empty()) blobs.emplace_back(each.id(), each.size());
    }
    if (AreSaved(blobs)) return;
    if (suspects_.size() < kSuspectsMax) {
      suspects_.emplace_back(key, std::move(blobs));
    } else {
      ++more_suspects_;
    }
  }
}

bool ObjectAudit::AreSaved(const Blobs& blobs) const {
  return std::ranges::all_of(blobs, [this](const auto& blob) {
    const auto found = saved_bytes_.find(blob.first);
    return (found == saved_bytes_.end() ? 0 : found->second) >= blob.second;
  });
}

// model/files/README.md has the layout of the keys.
std::string ObjectAudit::NameOf(std::string_view row) const {
  std::string_view rest = files::RestOf(row);
  if (IsRowOf(row, files::Table::kParts))
    return "a part of the open upload " + Hex(rest.substr(0, files::kIdBytes));
  if (!IsRowOf(row, files::Table::kObjects)) {
    return fmt::format("{} of s3://{}",
                       IsRowOf(row, files::Table::kVersions) ? "an old version" : "an open upload",
                       Printable(std::string(rest.substr(0, rest.find('\0')))));
  }
  const std::size_t mark = rest.find_first_of("/:");
  if (mark == rest.npos || rest[mark] == '/') return "s3://" + Printable(std::string(rest));
  const std::string_view bucket = rest.substr(0, mark);
  std::string path;
  // Shards of different ages can form a cycle of directories.
  for (std::size_t depth = 0; rest.size() > mark + files::kIdBytes; ++depth) {
    const std::string_view parent = rest.substr(mark + 1, files::kIdBytes);
    path.insert(0, rest.substr(mark + 1 + files::kIdBytes));
    if (roots_.contains(parent)) break;
    const auto found = directories_.find(parent);
    if (found == directories_.end() || depth == files::kDepthMax) {
      path.insert(0, ".../");
      break;
    }
    rest = files::RestOf(found->second);
  }
  return fmt::format("s3://{}/{}", bucket, Printable(path));
}

std::vector<std::string> ObjectAudit::Warnings() const {
  std::vector<std::string> warnings;
  std::uint64_t more = more_suspects_;
  for (const auto& [row, blobs] : suspects_) {
    if (AreSaved(blobs)) continue;
    if (warnings.size() < kNamedObjectsMax) {
      warnings.push_back(fmt::format("Unreadable, saved without its bytes: {}", NameOf(row)));
    } else {
      ++more;
    }
  }
  if (more > 0) {
    warnings.push_back(fmt::format(
        "{} more objects are unreadable. After a restore, `coterie fs fsck BUCKET` lists them.",
        more));
  }
  return warnings;
}

}  // namespace coterie::cli
