#pragma once

#include <string>
#include <vector>

#include "service/files/paths.h"

namespace coterie::files {

struct ListRequest {
  Path path;                      ///< its key is the prefix
  Table table = Table::kObjects;  ///< or kVersions or kUploads
  std::string delimiter{};
  std::string after_key{};
  std::string after_id{};  ///< a version or upload of that key; "": after all of them
  std::uint32_t limit = 1000;
  /// Is set to what the page takes, with its response. While memory is short the page ends early.
  /// Null: nothing is counted.
  runtime::Reservation* memory = nullptr;
  /// In a tree, the keys with more than this many '/' may be left out.
  std::size_t depth_max = kKeyBytesMax;
};

struct Listed {
  std::string key;
  Object object;
  bool latest = true;
  bool closed = false;  ///< a directory whose contents the caller may not list
};

struct Listing {
  Bucket bucket;
  std::vector<Listed> entries;  ///< without their blobs
  std::vector<std::string> prefixes;
  bool truncated = false;
  std::string last_key;  ///< with `last_id`, where the next page begins
  std::string last_id;
};

/// As S3 lists, in the order of the keys' bytes, in flat and tree buckets alike. A page that needs
/// the contents of a directory which the caller may not list fails with AccessDenied, since a
/// client would take a shorter listing for complete.
Task<FileResult<Listing>> List(Metadata* metadata, const ListRequest* request);
/// The entries of a tree's directory by their names, which end with '/' for directories. A file is
/// listed as one entry without a name. Errors: as Stat.
Task<FileResult<Listing>> ListDirectory(Metadata* metadata, const ListRequest* request);
/// Calls `visit` for all entries, outside any transaction, until one fails.
Task<FileStatus> VisitListing(Service* service, ListRequest request,
                              std::function<Task<FileStatus>(const Listed*)> visit);

}  // namespace coterie::files
