#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "runtime/semaphore.h"
#include "runtime/world.h"
#include "storage/chunks/frame.h"
#include "storage/chunks/io_pacer.h"

namespace coterie::chunks {

/// Fragments are in this many directories on each disk, by the first four bits of their chunk's ID.
inline constexpr unsigned kPartitions = 16;

struct FragmentName {
  std::uint64_t generation = 0;  ///< of the metadata: the ID of its keyspace's first shard
  std::string chunk;             ///< not empty
  std::uint64_t id = 0;
  std::uint32_t role = 0;  ///< as in FramePosition
  std::string FileName() const;
};

class Store;

/// An open fragment, which is either written from its beginning or read. Errors: those of the disk.
class FragmentFile {
 public:
  FragmentFile(Store& store, FragmentName name, std::string directory,
               std::unique_ptr<runtime::File> file)
      : store_(store),
        name_(std::move(name)),
        directory_(std::move(directory)),
        file_(std::move(file)) {}

  runtime::Task<Status> Append(std::string frame);
  /// Makes the file and its name durable.
  runtime::Task<Status> Seal();
  /// A frame that the fragment must have, with its checksums. If it is not intact, the fragment is
  /// marked for repair, and the error is kCorruptState.
  runtime::Task<Result<std::string>> Read(std::uint32_t frame);

 private:
  /// Counts a frame, and returns whether it must yield to the log.
  runtime::Task<bool> BeginFrame();
  /// Returns whether it has synced, which it does once so many bytes have gathered.
  runtime::Task<Result<bool>> Write(std::string bytes, std::size_t sync_every);
  runtime::Task<Result<std::string>> ReadChecked(std::uint32_t frame);

  Store& store_;
  const FragmentName name_;
  const std::string directory_;
  const std::unique_ptr<runtime::File> file_;
  std::uint64_t size_ = 0;
  std::uint64_t synced_ = 0;
  std::uint32_t frames_ = 0;  // read or written
};

/// The fragments on a node's disks, one file each. All state is on the disks, so each reactor has a
/// Store of its own.
class Store {
 public:
  /// `reserve`: bytes to leave free on each disk; 0: a share of its size. The `former` disks get no
  /// new fragments.
  Store(runtime::World& world, const std::vector<std::string>& disks, std::uint64_t reserve,
        const std::vector<std::string>& former);

  /// On a disk that works, drawn by free space. Errors: kDiskFull, kIo.
  runtime::Task<Result<std::unique_ptr<FragmentFile>>> Create(FragmentName name);
  /// Errors: kNotFound, kNoDescriptors.
  runtime::Task<Result<std::unique_ptr<FragmentFile>>> Open(FragmentName name);

  struct Listed {
    std::size_t disk = 0;
    bool corrupt = false;
  };
  /// By file name. A disk that fails is left out.
  using Listing = std::map<std::string, Listed>;
  runtime::Task<Listing> List(std::uint64_t generation, unsigned partition);
  runtime::Task<Status> Remove(std::uint64_t generation, std::string file_name, Listed listed);
  /// Removes the fragments of all generations below `before`, except `kept`.
  runtime::Task<void> RemoveGenerations(std::uint64_t before, std::uint64_t kept);

  /// The former ones come last.
  const std::vector<std::string>& disks() const { return disks_; }
  bool IsWritable(std::size_t disk) const { return disk < writable_; }
  /// The free bytes at which a disk of that size takes no more fragments.
  std::uint64_t ReserveOf(std::uint64_t total) const;
  /// Limits work on the blocking pool, so that the write-ahead log always finds a free thread.
  runtime::Semaphore& pool() { return pool_; }

 private:
  friend class FragmentFile;
  std::string DirectoryOf(std::size_t disk, std::uint64_t generation, char partition) const;
  runtime::Task<Result<std::uint64_t>> Prepare(std::size_t disk, std::string directory);

  runtime::World& world_;
  std::vector<std::string> disks_;
  const std::size_t writable_;
  const std::uint64_t reserve_;
  std::set<std::string> durable_directories_;
  runtime::Semaphore pool_;
  IoPacer pacer_;
  // Each is held through a paced operation and its pause.
  runtime::Semaphore paced_reads_{world_.executor(), 1};
  runtime::Semaphore paced_writes_{world_.executor(), 1};
  Counter& read_bytes_;
  Counter& written_bytes_;
};

}  // namespace coterie::chunks
