#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <string>

namespace coterie::storage {

class TableFile;

/// Bounds the descriptors of the table files of all engines in a process. The file that was read
/// least recently is closed, and opened again at its next read. Reads in progress keep their
/// descriptors, so the bound may be exceeded by one for each reading thread. Thread-safe.
class DescriptorCache {
 public:
  explicit DescriptorCache(std::size_t capacity) : capacity_(capacity) {}

 private:
  friend class TableFile;

  const std::size_t capacity_;
  std::mutex mutex_;
  std::list<const TableFile*> open_;  // the most recently read one last
};

/// A table or blob file. Such files never change. All calls may block, and are thread-safe.
class TableFile {
 public:
  /// Keeps the file open while it exists.
  struct Descriptor {
    explicit Descriptor(int descriptor) : fd(descriptor) {}
    Descriptor(const Descriptor&) = delete;
    Descriptor& operator=(const Descriptor&) = delete;
    Descriptor(Descriptor&&) = delete;
    Descriptor& operator=(Descriptor&&) = delete;
    ~Descriptor();
    const int fd;
  };
  using DescriptorPtr = std::shared_ptr<const Descriptor>;

  /// Null: it cannot be opened.
  static std::shared_ptr<TableFile> Open(std::shared_ptr<DescriptorCache> cache, std::string path);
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
  TableFile(std::shared_ptr<DescriptorCache> cache, std::string name, std::uint64_t bytes,
            std::uint64_t inode);
  void Cache(DescriptorPtr descriptor) const;

  const std::shared_ptr<DescriptorCache> cache_;
  const std::uint64_t inode_;
  // The cache's mutex guards these. The place is valid while there is a descriptor.
  mutable DescriptorPtr descriptor_;
  mutable std::list<const TableFile*>::iterator place_;
};

}  // namespace coterie::storage
