#include "storage/chunks/erasure.h"

#include <isa-l/erasure_code.h>

#include <algorithm>
#include <vector>

#include "base/assert.h"
#include "storage/chunks/frame.h"

namespace coterie::chunks {

void CompleteStripe(std::span<std::string> cells, std::size_t data, std::size_t wanted) {
  if (std::ranges::none_of(cells.first(wanted), &std::string::empty)) return;
  using Matrix = std::vector<unsigned char>;
  const auto columns = static_cast<int>(data);
  Matrix code(cells.size() * data);
  gf_gen_cauchy1_matrix(code.data(), static_cast<int>(cells.size()), columns);
  if (cells.size() == data + 1) std::fill(code.end() - columns, code.end(), 1);

  Matrix present;
  std::vector<unsigned char*> sources;
  std::size_t size = 0;
  for (std::size_t i = 0; i < cells.size() && sources.size() < data; ++i) {
    if (cells[i].empty()) continue;
    size = cells[i].size();
    sources.push_back(reinterpret_cast<unsigned char*>(cells[i].data()));
    std::copy_n(&code[i * data], data, std::back_inserter(present));
  }
  Matrix inverse(data * data);
  const bool inverted =
      sources.size() == data && gf_invert_matrix(present.data(), inverse.data(), columns) == 0;
  COT_ASSERT(inverted);

  // A missing cell is its row of the code times the inverse, applied to the sources.
  Matrix rows;
  std::vector<unsigned char*> targets;
  for (std::size_t i = 0; i < wanted; ++i) {
    if (!cells[i].empty()) continue;
    cells[i].resize_and_overwrite(size + kFrameTrailerBytes,
                                  [size](char*, std::size_t) { return size; });
    targets.push_back(reinterpret_cast<unsigned char*>(cells[i].data()));
    for (std::size_t column = 0; column < data; ++column) {
      unsigned char& sum = rows.emplace_back();
      for (std::size_t j = 0; j < data; ++j)
        sum ^= gf_mul(code[i * data + j], inverse[j * data + column]);
    }
  }
  Matrix tables(32 * rows.size());
  const auto outputs = static_cast<int>(targets.size());
  ec_init_tables(columns, outputs, rows.data(), tables.data());
  ec_encode_data(static_cast<int>(size), columns, outputs, tables.data(), sources.data(),
                 targets.data());
}

}  // namespace coterie::chunks
