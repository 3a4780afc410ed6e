#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/metrics.h"
#include "base/status.h"
#include "encryption/encrypted_disk.h"
#include "encryption/key_source.h"
#include "encryption/rewrite_pass.h"
#include "runtime/scope.h"
#include "runtime/semaphore.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::encryption {

struct EncryptionReport {
  enum class State : std::uint8_t {
    kRewriting,  ///< new data has the current key, and older files are being rewritten
    kEncrypted,  ///< all files have the current key
  };
  State state = State::kRewriting;
  std::string master_key;  ///< its fingerprint
  std::string data_key;    ///< its ID
  std::uint64_t data_key_age_s = 0;
  RewriteProgress progress;
  unsigned percent = 0;  ///< 100 only with kEncrypted
  std::string error;     ///< why the last pass over the files failed
};
std::string_view NameOf(EncryptionReport::State state);

/// The encryption of one node: its key ring, and the job that rewrites files. It lives on the first
/// reactor. The calls up to Start are made in the order of their declarations.
class NodeEncryption {
 public:
  /// Loads the keys and installs an EncryptedDisk in `world`. It changes no file. Errors:
  /// kEncryptionKey, kCorruptState, kInvalidConfig, kIo.
  static runtime::Task<Result<std::unique_ptr<NodeEncryption>>> Open(runtime::World* world,
                                                                     std::string data_dir,
                                                                     KeySource source);
  /// For EncryptedDisk::Install on other reactors.
  const std::shared_ptr<NodeFiles>& files() const { return disk_.files(); }

  /// Requires: the data directory is locked, and `files` knows all chunk directories. Rotates the
  /// keys if the first master key is new. Without a key ring, it begins to encrypt.
  /// `bytes_per_second` limits the rewriting. Errors: as Open; kDiskFull.
  runtime::Task<Status> Start(std::function<std::uint64_t()> bytes_per_second);

  /// Loads the master keys again, stores the ring under the first with a new data key, and starts
  /// to rewrite all files. Errors: as Start; kTooLarge.
  runtime::Task<Status> Rotate();

  EncryptionReport report() const;

 private:
  NodeEncryption(EncryptedDisk& disk, std::string data_dir, KeySource source, MasterKeys masters);

  FileKeys& keys() const { return disk_.files()->keys; }
  std::uint64_t NowSeconds() const;
  std::uint32_t ChecksumOfRoots() const;
  bool IsComplete() const;
  runtime::Task<Status> Store(KeyRing ring, std::string master_key);
  runtime::Task<Status> AddDataKey(std::string master_key);
  runtime::Task<Status> BeginEncrypting();
  runtime::Task<Status> RotateLocked();
  runtime::Task<void> RotateInto(std::shared_ptr<runtime::Slot<Status>> result);
  runtime::Task<Status> RewriteAll(runtime::Job* job);
  runtime::Task<void> RunJob();
  runtime::Task<void> WatchKeyFile();
  void CollectMetrics(MetricSamples& out) const;

  runtime::World& world_;
  EncryptedDisk& disk_;
  const std::string data_dir_;
  const KeySource source_;
  const MasterKeys first_masters_;  // as loaded at the start
  std::string master_key_;          // that the ring is stored under
  std::function<std::uint64_t()> bytes_per_second_;
  RewriteProgress progress_;
  std::string error_;
  runtime::Semaphore ring_lock_;
  runtime::Notification work_;
  const std::shared_ptr<const Metrics::Source> metrics_;
  runtime::Scope scope_;
};

/// For a node without a key that has failed to open with `error`: the missing key, if its data
/// directory is encrypted, and otherwise `error`.
runtime::Task<Error> BlameMissingKey(runtime::Disk* disk, std::string data_dir, Error error);

}  // namespace coterie::encryption
