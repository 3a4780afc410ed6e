#include "model/redis/types/sparse_hyperloglog.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

namespace coterie::redis::hll {
namespace {

constexpr std::size_t kRegisters = std::tuple_size_v<HllRanks>;
constexpr std::size_t kHead = 16;
constexpr std::size_t kEncodingAt = 4;
constexpr std::size_t kCountEnd = 15;  // its highest byte, whose highest bit says "out of date"
constexpr std::size_t kBits = 6;
constexpr std::size_t kDenseSize = kHead + kRegisters * kBits / 8;
constexpr std::size_t kSparseSizeMax = 3000;  // hll-sparse-max-bytes
constexpr std::uint8_t kSparseRankMax = 32;

unsigned char At(std::string_view bytes, std::size_t i) {
  return static_cast<unsigned char>(bytes[i]);
}

/// Registers that follow each other and have the same rank.
struct Run {
  static constexpr std::size_t kShortZeros = 64, kValues = 4;
  std::size_t size = 0;  ///< registers
  std::uint8_t rank = 0;
  std::size_t bytes = 1;
};

/// 00nnnnnn: n + 1 zeros; 01nnnnnn nnnnnnnn: the same; 1rrrrrnn: n + 1 of rank r + 1.
std::optional<Run> ReadRun(std::string_view bytes, std::size_t at) {
  if (at >= bytes.size()) return std::nullopt;
  const unsigned char head = At(bytes, at);
  if ((head & 0x80) != 0) {
    return Run{(head & 3u) + 1, static_cast<std::uint8_t>((head >> 2 & 0x1f) + 1), 1};
  }
  if ((head & 0x40) == 0) return Run{(head & 0x3fu) + 1, 0, 1};
  if (at + 1 >= bytes.size()) return std::nullopt;
  return Run{((head & 0x3fu) << 8 | At(bytes, at + 1)) + 1, 0, 2};
}

Run ShortestRun(std::size_t size, std::uint8_t rank) {
  return {size, rank, size > Run::kShortZeros ? 2u : 1u};
}

void PutRun(std::string& out, const Run& run) {
  const std::size_t n = run.size - 1;
  if (run.bytes == 2) out += static_cast<char>(0x40 | n >> 8);
  out += static_cast<char>(run.rank == 0 ? n : 0x80 | (run.rank - 1u) << 2 | n);
}

std::uint8_t DenseRank(std::string_view bytes, std::size_t index) {
  const std::size_t bit = index * kBits, at = kHead + bit / 8, shift = bit % 8;
  const unsigned low = At(bytes, at);
  const unsigned high = at + 1 < bytes.size() ? At(bytes, at + 1) : 0;
  return static_cast<std::uint8_t>((low | high << 8) >> shift & 63);
}

void SetDenseRank(std::string& bytes, std::size_t index, std::uint8_t rank) {
  const std::size_t bit = index * kBits, at = kHead + bit / 8, shift = bit % 8;
  const unsigned mask = 63u << shift, value = static_cast<unsigned>(rank) << shift;
  bytes[at] = static_cast<char>((At(bytes, at) & ~mask) | value);
  if (at + 1 == bytes.size()) return;
  bytes[at + 1] = static_cast<char>((At(bytes, at + 1) & ~(mask >> 8)) | value >> 8);
}

/// The runs of a sparse value that raising one register can change, decoded: the run that holds the
/// register, the one before it and a few after it.
class Window {
 public:
  /// nullopt: the runs end before the register.
  static std::optional<Window> Around(std::string_view bytes, std::size_t index) {
    Window window;
    std::optional<Run> previous;
    for (std::optional<Run> run; (run = ReadRun(bytes, window.end_)); previous = run) {
      if (index < run->size) break;
      index -= run->size;
      window.begin_ = std::exchange(window.end_, window.end_ + run->bytes);
    }
    if (previous) window.runs_.push_back(*previous);
    window.holder_ = window.runs_.size();
    window.offset_ = index;
    while (window.runs_.size() <= kJoinsMax) {
      const auto run = ReadRun(bytes, window.end_);
      if (!run) break;
      window.runs_.push_back(*run);
      window.end_ += run->bytes;
    }
    if (window.runs_.size() == window.holder_) return std::nullopt;
    return window;
  }

  std::uint8_t rank() const { return runs_[holder_].rank; }

  /// Gives the register a run of its own. Returns by how many bytes the value grows.
  std::size_t Isolate(std::uint8_t rank) {
    const Run whole = std::exchange(runs_[holder_], ShortestRun(1, rank));
    std::size_t bytes = 1;
    for (const auto& [place, size] :
         {std::pair(holder_ + 1, whole.size - offset_ - 1), std::pair(holder_, offset_)}) {
      if (size == 0) continue;
      const Run rest = ShortestRun(size, whole.rank);
      runs_.insert(runs_.begin() + static_cast<std::ptrdiff_t>(place), rest);
      bytes += rest.bytes;
    }
    return bytes - std::min(bytes, whole.bytes);
  }

  /// Writes the runs back, with equal neighbours joined where one run can hold both.
  void Store(std::string& bytes) const {
    std::string encoded;
    Run pending = runs_.front();
    for (std::size_t i = 1; i < runs_.size(); ++i) {
      const Run& next = runs_[i];
      if (i <= kJoinsMax && next.rank > 0 && next.rank == pending.rank &&
          pending.size + next.size <= Run::kValues) {
        pending.size += next.size;
      } else {
        PutRun(encoded, std::exchange(pending, next));
      }
    }
    PutRun(encoded, pending);
    bytes.replace(begin_, end_ - begin_, encoded);
  }

 private:
  /// GET returns the same bytes as from Redis only if just the first five boundaries are joined.
  static constexpr std::size_t kJoinsMax = 5;

  std::size_t begin_ = kHead, end_ = kHead;  // in the value
  std::vector<Run> runs_;
  std::size_t holder_ = 0;  // the register's run
  std::size_t offset_ = 0;  // of the register in that run
};

Change RaiseDense(std::string& bytes, std::size_t index, std::uint8_t rank) {
  if (DenseRank(bytes, index) >= rank) return Change::kNone;
  SetDenseRank(bytes, index, rank);
  return Change::kDone;
}

}  // namespace

std::string Empty() {
  std::string bytes = "HYLL";
  bytes += static_cast<char>(Encoding::kSparse);
  bytes.resize(kHead);
  PutRun(bytes, ShortestRun(kRegisters, 0));
  return bytes;
}

bool IsOne(std::string_view bytes) {
  if (bytes.size() < kHead || !bytes.starts_with("HYLL")) return false;
  const unsigned char encoding = At(bytes, kEncodingAt);
  return encoding == 1 || (encoding == 0 && bytes.size() == kDenseSize);
}

Encoding EncodingOf(std::string_view bytes) {
  return static_cast<Encoding>(At(bytes, kEncodingAt));
}

void Outdate(std::string& bytes) {
  bytes[kCountEnd] = static_cast<char>(At(bytes, kCountEnd) | 0x80);
}

std::optional<std::uint64_t> KeptCount(std::string_view bytes) {
  constexpr std::size_t kCountAt = 8;
  if ((At(bytes, kCountEnd) & 0x80) != 0) return std::nullopt;
  std::uint64_t count = 0;
  for (std::size_t i = 0; i < 8; ++i) count |= std::uint64_t{At(bytes, kCountAt + i)} << 8 * i;
  return count;
}

Change MakeDense(std::string& bytes) {
  if (EncodingOf(bytes) == Encoding::kDense) return Change::kNone;
  HllRanks ranks{};
  if (!Join(ranks, bytes)) return Change::kCorrupt;
  bytes.resize(kHead);
  bytes.resize(kDenseSize);
  bytes[kEncodingAt] = static_cast<char>(Encoding::kDense);
  for (std::size_t index = 0; index < kRegisters; ++index) SetDenseRank(bytes, index, ranks[index]);
  return Change::kDone;
}

Change Raise(std::string& bytes, std::size_t index, std::uint8_t rank) {
  if (EncodingOf(bytes) == Encoding::kSparse && rank <= kSparseRankMax) {
    auto window = Window::Around(bytes, index);
    if (!window) return Change::kCorrupt;
    if (window->rank() >= rank) return Change::kNone;
    const std::size_t growth = window->Isolate(rank);
    if (growth == 0 || bytes.size() + growth <= kSparseSizeMax) {
      window->Store(bytes);
      Outdate(bytes);
      return Change::kDone;
    }
  }
  return MakeDense(bytes) == Change::kCorrupt ? Change::kCorrupt : RaiseDense(bytes, index, rank);
}

// MurmurHash64A [Appleby] with Redis's seed; the lowest bits name the register.
Change Add(std::string& bytes, std::string_view element) {
  constexpr std::uint64_t kMultiplier = 0xc6a4a7935bd1e995;
  constexpr std::uint64_t kSeed = 0xadc83b19;
  constexpr int kIndexBits = 14;
  const auto word = [&](std::size_t at, std::size_t size) {
    std::uint64_t out = 0;
    for (std::size_t i = 0; i < size; ++i) out |= std::uint64_t{At(element, at + i)} << 8 * i;
    return out;
  };
  std::uint64_t hash = kSeed ^ element.size() * kMultiplier;
  const std::size_t whole = element.size() / 8 * 8;
  for (std::size_t at = 0; at < whole; at += 8) {
    std::uint64_t k = word(at, 8) * kMultiplier;
    k = (k ^ k >> 47) * kMultiplier;
    hash = (hash ^ k) * kMultiplier;
  }
  if (whole < element.size()) hash = (hash ^ word(whole, element.size() - whole)) * kMultiplier;
  hash = (hash ^ hash >> 47) * kMultiplier;
  hash ^= hash >> 47;
  const std::uint64_t rest = hash >> kIndexBits | std::uint64_t{1} << (64 - kIndexBits);
  return Raise(bytes, hash & (kRegisters - 1),
               static_cast<std::uint8_t>(std::countr_zero(rest) + 1));
}

bool Join(HllRanks& ranks, std::string_view bytes) {
  if (EncodingOf(bytes) == Encoding::kDense) {
    for (std::size_t i = 0; i < kRegisters; ++i) ranks[i] = std::max(ranks[i], DenseRank(bytes, i));
    return true;
  }
  std::size_t index = 0;
  for (std::size_t at = kHead; at < bytes.size();) {
    const auto run = ReadRun(bytes, at);
    if (!run || run->size > kRegisters - index) return false;
    for (std::size_t end = index + run->size; index < end; ++index) {
      ranks[index] = std::max(ranks[index], run->rank);
    }
    at += run->bytes;
  }
  return index == kRegisters;
}

std::string Describe(std::string_view bytes) {
  std::string out;
  for (std::size_t at = kHead; at < bytes.size();) {
    const auto run = ReadRun(bytes, at);
    if (!run) break;
    if (!out.empty()) out += ' ';
    if (run->rank > 0) {
      out += fmt::format("v:{},{}", run->rank, run->size);
    } else {
      out += fmt::format("{}:{}", run->bytes == 2 ? 'Z' : 'z', run->size);
    }
    at += run->bytes;
  }
  return out;
}

}  // namespace coterie::redis::hll
