#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

// A fragment is a sequence of frames, the same on disk and between nodes. A frame is its data
// followed by one CRC32C for each 64 KiB, so that removing the checksums copies nothing.
namespace coterie::chunks {

inline constexpr std::size_t kBlockBytes = 64u << 10;
/// Of every frame but a fragment's last.
inline constexpr std::size_t kFrameDataBytes = 512u << 10;
inline constexpr std::size_t kFrameTrailerBytes = 4 * kFrameDataBytes / kBlockBytes;
inline constexpr std::size_t kFrameBytes = kFrameDataBytes + kFrameTrailerBytes;

/// Where a frame belongs. It is part of the checksums, so a misplaced frame fails them too.
struct FramePosition {
  std::string_view chunk;
  std::uint32_t role = 0;  ///< the fragment's index in an erasure code; 0 for replicas
  std::uint32_t frame = 0;
};

void AppendChecksums(std::string& data, const FramePosition& position);
/// False also for an empty or oversized frame.
bool IsIntact(std::string_view frame, const FramePosition& position);
/// Requires: the frame is intact.
std::size_t DataBytesOf(std::string_view frame);

}  // namespace coterie::chunks
