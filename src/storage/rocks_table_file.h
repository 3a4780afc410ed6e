#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <string>

namespace coterie::encryption {
class FileKeys;
}

namespace coterie::storage {

class RocksStoredFile;
class TableFile;

/// Bounds the descriptors of the table files of all engines in a process. The file that was read
/// least recently is closed, and opened again at its next read. Reads in progress keep their
/// descriptors, so the bound may be exceeded by one for each reading thread. Thread-safe.
class DescriptorCache {
 public:
  explicit DescriptorCache(std::size_t capacity) : capacity_(capacity) {}

  /// Closes a file that a copy has replaced, so that its space is freed.
  void Evict(std::uint64_t inode);

 private:
  friend class TableFile;

  const std::size_t capacity_;
  std::mutex mutex_;
  std::list<const TableFile*> open_;  // the most recently read one last
};

/// A table or blob file. Its content never changes. All calls may block, and are thread-safe.
class TableFile {
 public:
  /// Keeps the file open while it exists.
  using DescriptorPtr = std::shared_ptr<const RocksStoredFile>;
  /// Null on a node without an encryption key.
  using KeysPtr = std::shared_ptr<const encryption::FileKeys>;

  /// Null: it cannot be opened.
  static std::shared_ptr<TableFile> Open(std::shared_ptr<DescriptorCache> cache, KeysPtr keys,
                                         std::string path);
  TableFile(const TableFile&) = delete;
  TableFile& operator=(const TableFile&) = delete;
  TableFile(TableFile&&) = delete;
  TableFile& operator=(TableFile&&) = delete;
  ~TableFile();

  /// Null, with errno set: it was closed, and cannot be opened again.
  DescriptorPtr Pin() const;
  /// Returns the bytes read, fewer at the file's end, or -errno.
  std::int64_t Read(std::uint64_t offset, std::size_t bytes, char* out) const;

  const std::string path;
  const std::uint64_t size;
  const std::uint64_t id;  ///< never given twice by one process
  /// Where the reactor's last read from the disk ended. Only the reactor uses it.
  std::uint64_t last_end = UINT64_MAX;

 private:
  friend class DescriptorCache;

  TableFile(std::shared_ptr<DescriptorCache> cache, KeysPtr keys, std::string name,
            const RocksStoredFile& opened);
  void Cache(DescriptorPtr descriptor) const;

  const std::shared_ptr<DescriptorCache> cache_;
  const KeysPtr keys_;
  const std::uint64_t inode_;
  // The cache's mutex guards these. The place is valid while there is a descriptor.
  mutable DescriptorPtr descriptor_;
  mutable std::list<const TableFile*>::iterator place_;
};

}  // namespace coterie::storage
