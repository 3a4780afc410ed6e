#include <benchmark/benchmark.h>

#include <vector>

#include "storage/chunks/erasure.h"
#include "storage/chunks/frame.h"

namespace coterie::chunks {
namespace {

void Encode(benchmark::State& state) {
  const auto data = static_cast<std::size_t>(state.range(0));
  std::vector<std::string> cells(data, std::string(kFrameDataBytes, 'x'));
  while (state.KeepRunning()) {
    cells.resize(data + state.range(1));
    CompleteStripe(cells, data, cells.size());
    cells.resize(data);
  }
  state.SetBytesProcessed(state.iterations() * static_cast<std::int64_t>(data * kFrameDataBytes));
}
BENCHMARK(Encode)->Args({2, 1})->Args({3, 2})->Args({6, 3});

}  // namespace
}  // namespace coterie::chunks
