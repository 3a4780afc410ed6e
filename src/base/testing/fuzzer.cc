#include "base/testing/fuzzer.h"

#include <cstdio>
#include <cstdlib>
#include <map>
#include <string>

namespace {

std::map<std::string, coterie::FuzzerFunction>& Fuzzers() {
  static std::map<std::string, coterie::FuzzerFunction> fuzzers;
  return fuzzers;
}

coterie::FuzzerFunction selected_fuzzer = nullptr;

}  // namespace

bool coterie::RegisterFuzzer(const char* name, FuzzerFunction function) {
  Fuzzers().emplace(name, function);
  return true;
}

// The name is not an argument, because libFuzzer starts the program again for -merge and -jobs.
extern "C" int LLVMFuzzerInitialize(int* /*argc*/, char*** /*argv*/) {
  const char* name = std::getenv("COTERIE_FUZZER");  // NOLINT(concurrency-mt-unsafe): one thread
  const auto found = Fuzzers().find(name == nullptr ? "" : name);
  if (found == Fuzzers().end()) {
    std::fprintf(stderr, "Set COTERIE_FUZZER to one of these names:\n");
    for (const auto& fuzzer : Fuzzers()) std::fprintf(stderr, "  %s\n", fuzzer.first.c_str());
    std::_Exit(2);
  }
  selected_fuzzer = found->second;
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  return selected_fuzzer(data, size);
}
