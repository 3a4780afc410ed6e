#include "sql/parse/library.h"

#include <sys/mman.h>
#include <ucontext.h>

#include <array>
#include <csetjmp>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <memory_resource>

#include "base/status.h"
#include "sql/guard.h"

// The steps of pg_query_parse_protobuf. The library exports them, but its header for them needs
// PostgreSQL's server headers, so what is used of them is declared here.
static_assert(PG_VERSION_NUM / 10000 == 15, "check these declarations against the new version");
// NOLINTBEGIN(readability-identifier-naming)
extern "C" {
struct PgMemoryContext;
struct PgMemoryMethods {
  void* (*allocate)(PgMemoryContext* context, std::size_t bytes);
  std::array<void*, 7> others;
};
struct PgMemoryContext {  // only its beginning
  std::array<std::uint64_t, 2> header;
  const PgMemoryMethods* methods;
};
struct PgRawParse {
  void* tree;
  char* stderr_buffer;
  PgQueryError* error;
};
PgMemoryContext* pg_query_enter_memory_context();
void pg_query_exit_memory_context(PgMemoryContext* context);
PgRawParse pg_query_raw_parse(const char* input);
PgQueryProtobuf pg_query_nodes_to_protobuf(const void* tree);
void pg_query_free_error(PgQueryError* error);
}
// NOLINTEND(readability-identifier-naming)

namespace coterie::sql {

namespace {

/// The grammar builds its tree without recursion, but recurses over an expression to find the
/// position of an error. A level takes at least two characters and at most 64 bytes of stack.
constexpr std::size_t kGrammarStackPerByte = 32;

void CallJoinedPointer(std::uint32_t high, std::uint32_t low) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): makecontext passes only ints
  (*reinterpret_cast<const std::function<void()>*>(std::uintptr_t{high} << 32 | low))();
}

/// Runs the grammar on a stack that suffices for any text of this length. A long text gets a
/// mapping of its own, whose pages cost nothing unless they are used.
SqlStatus RunGrammar(std::size_t text_bytes, const std::function<void()>& parse) {
  const std::size_t needed = text_bytes * kGrammarStackPerByte;
  if (HasStack(needed)) {
    parse();
    return {};
  }
  const std::size_t bytes = needed + kStackReserveBytes;
  void* const stack = mmap(nullptr, bytes, PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (stack == MAP_FAILED) return Refuse("53200", "out of memory while parsing the statement");
  ucontext_t caller{};
  ucontext_t callee{};
  getcontext(&callee);
  callee.uc_stack = {.ss_sp = stack, .ss_flags = 0, .ss_size = bytes};
  callee.uc_link = &caller;
  const auto address = reinterpret_cast<std::uintptr_t>(&parse);
  makecontext(&callee, reinterpret_cast<void (*)()>(&CallJoinedPointer), 2,
              static_cast<std::uint32_t>(address >> 32), static_cast<std::uint32_t>(address));
  swapcontext(&caller, &callee);
  munmap(stack, bytes);
  return {};
}

/// Allocation methods that leave the library once its recursion is too deep. It allocates at every
/// level of the tree, and all that it has allocated is freed with its memory context.
struct CheckedMethods {
  PgMemoryMethods methods;  // first: the context points at this
  const PgMemoryMethods* original;
  std::size_t stack_left_min;
  std::jmp_buf* too_deep;

  static void* Allocate(PgMemoryContext* context, std::size_t bytes) {
    const auto* const self = reinterpret_cast<const CheckedMethods*>(context->methods);
    if (runtime::StackLeft() < self->stack_left_min) std::longjmp(*self->too_deep, 1);
    return self->original->allocate(context, bytes);
  }
};

/// `data` is null if the tree is too deep.
PgQueryProtobuf PackTree(PgMemoryContext* context, const void* tree) {
  // The library then packs what it has converted, unchecked, with up to six times as much stack.
  const std::size_t left = runtime::StackLeft();
  std::jmp_buf too_deep;
  CheckedMethods checked{*context->methods, context->methods, left - left / 10, &too_deep};
  checked.methods.allocate = &CheckedMethods::Allocate;
  context->methods = &checked.methods;
  if (setjmp(too_deep) != 0) {
    context->methods = checked.original;
    return {};
  }
  const PgQueryProtobuf packed = pg_query_nodes_to_protobuf(tree);
  context->methods = checked.original;
  return packed;
}

/// Owns an unpacked tree, so that freeing it takes no recursion.
struct TreeArena {
  std::pmr::monotonic_buffer_resource memory;
  std::size_t stack_left_min = 0;

  /// protobuf-c gives up cleanly when an allocation fails.
  static void* Allocate(void* arena, std::size_t bytes) {
    auto* const self = static_cast<TreeArena*>(arena);
    if (runtime::StackLeft() < self->stack_left_min) return nullptr;
    return self->memory.allocate(bytes, alignof(std::uint64_t));
  }
};

SqlResult<std::shared_ptr<const PgQuery__ParseResult>> UnpackTree(const PgQueryProtobuf& packed) {
  const auto arena = std::make_shared<TreeArena>();
  arena->stack_left_min = runtime::StackLeft() / 2;
  ProtobufCAllocator allocator{&TreeArena::Allocate, [](void*, void*) {}, arena.get()};
  const PgQuery__ParseResult* const tree = pg_query__parse_result__unpack(
      &allocator, packed.len, reinterpret_cast<const std::uint8_t*>(packed.data));
  if (tree == nullptr) return std::unexpected(TooDeep());
  return std::shared_ptr<const PgQuery__ParseResult>(arena, tree);
}

}  // namespace

SqlError GrammarError(const PgQueryError& error) {
  const std::string_view message = error.message;
  if (message.starts_with("memory exhausted")) return TooDeep();
  // The parser's library does not report the state.
  const bool is_unsupported = message.ends_with("cannot include schema elements");
  return {.state = is_unsupported ? "0A000" : "42601",
          .message = error.message,
          .position = error.cursorpos};
}

SqlResult<std::shared_ptr<const PgQuery__ParseResult>> ParseTree(const std::string& text) {
  COT_TRY(CheckStack());
  PgMemoryContext* const context = pg_query_enter_memory_context();
  PgRawParse raw{};
  SqlStatus parsed = RunGrammar(text.size(), [&] { raw = pg_query_raw_parse(text.c_str()); });
  if (raw.error != nullptr) {
    parsed = std::unexpected(GrammarError(*raw.error));
    pg_query_free_error(raw.error);
  }
  const PgQueryProtobuf packed = parsed ? PackTree(context, raw.tree) : PgQueryProtobuf{};
  const std::unique_ptr<char, decltype(&std::free)> owner(packed.data, &std::free);
  std::free(raw.stderr_buffer);
  pg_query_exit_memory_context(context);
  COT_TRY(parsed);
  if (packed.data == nullptr) return std::unexpected(TooDeep());
  return UnpackTree(packed);
}

SqlResult<std::string> NormalizeStatement(const std::string& text) {
  // Its walk over the tree takes two frames for each level.
  constexpr std::size_t kStackFactor = 16;
  PgQueryNormalizeResult result{};
  COT_TRY(
      RunGrammar(text.size() * kStackFactor, [&] { result = pg_query_normalize(text.c_str()); }));
  SqlResult<std::string> out;
  if (result.error != nullptr) {
    out = std::unexpected(GrammarError(*result.error));
  } else {
    out = result.normalized_query;
  }
  pg_query_free_normalize_result(result);
  return out;
}

SqlResult<PgQuerySplitResult> SplitWithGrammar(const std::string& text) {
  PgQuerySplitResult result{};
  COT_TRY(RunGrammar(text.size(), [&] { result = pg_query_split_with_parser(text.c_str()); }));
  return result;
}

}  // namespace coterie::sql
