#include "model/redis/scripts/interpreter.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/assert.h"
#include "model/redis/scripts/machine.h"
#include "model/redis/scripts/script_text.h"
#include "model/redis/scripts/string_table.h"

namespace coterie::redis::scripts {

struct Interpreter::State {
  struct Kept {
    std::string text;
    std::size_t head_size = 0;  ///< of a first line that is no Lua
    bool library = false;
    std::uint64_t used = 0;
    Declared declared;
    bool compiled = true;         ///< another interpreter's script is compiled when it first runs
    std::uint64_t shared_at = 0;  ///< `additions` when it was last shared
  };

  Machine machine;
  lua_State* lua = nullptr;
  std::map<std::string, Kept> kept;  ///< their functions are in the registry, by the same name
  std::size_t kept_bytes = 0;
  std::uint64_t uses = 0;
  std::uint64_t additions = 0;
  std::function<void(const CacheChange&)> share;
  std::string last_text, last_sha1;  // what clients send again and again
  std::size_t memory_after_collection = 0;

  /// Has `text`, without a first line that is no Lua, compiled under a name: Lua's error, or "".
  std::string Compile(std::string_view text, const std::string& name, bool library);
  void Add(const std::string& name, Kept script);
  /// Forgets the function that was compiled under this name.
  void Drop(const std::string& name);
  /// Calls `function` within the bounds of a script: what it raised, "" if nothing did.
  std::string RunBounded(lua_CFunction function, void* argument, Host& host,
                         std::uint64_t steps_max, std::uint64_t seed);
  void Share(const std::string& sha1, Kept& script) const;
  void Clear();
  void MakeRoom();
  void CollectSometimes();
};

namespace {

int Panic(lua_State*) { AssertFailed("an error in Lua outside of a script", __FILE__, __LINE__); }

int Furnish(lua_State* lua) {
  FurnishGlobals(lua);
  return 0;
}

struct Compilation {
  std::string_view text;
  const std::string& sha1;
  bool library = false;
  std::string error = {};
};

// An error of this itself: there is no memory.
int CompileText(lua_State* lua) {
  auto& compilation = *static_cast<Compilation*>(lua_touserdata(lua, 1));
  const char* const name = compilation.library ? "@user_function" : "@user_script";
  if (PushCompiled(lua, compilation.text, name) == 0) {
    if (compilation.library) SetLibraryGlobals(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, compilation.sha1.c_str());
  } else {
    compilation.error = lua_tostring(lua, -1);
  }
  return 0;
}

}  // namespace

Interpreter::Interpreter(std::function<Instant()> now) : state_(std::make_unique<State>()) {
  state_->machine.now = std::move(now);
  state_->lua = lua_newstate(Allocate, &state_->machine);
  COT_ASSERT(state_->lua != nullptr && HasExpectedLayout(state_->lua));
  lua_atpanic(state_->lua, Panic);
  COT_ASSERT(lua_cpcall(state_->lua, Furnish, nullptr) == 0);
}

Interpreter::~Interpreter() { lua_close(state_->lua); }

std::string Interpreter::State::Compile(std::string_view text, const std::string& name,
                                        bool library) {
  Compilation compilation{text, name, library};
  machine.memory_max = machine.memory + kMemoryMax;
  if (lua_cpcall(lua, CompileText, &compilation) != 0) {
    compilation.error = "not enough memory";
    lua_settop(lua, 0);
  }
  machine.memory_max = SIZE_MAX;
  return compilation.error;
}

void Interpreter::State::Add(const std::string& name, Kept script) {
  script.used = ++uses;
  ++additions;
  kept_bytes += script.text.size();
  kept[name] = std::move(script);
  MakeRoom();
}

// Any later addition may have evicted the script where it is not used, so it is then shared again.
void Interpreter::State::Share(const std::string& sha1, Kept& script) const {
  if (!share || script.shared_at == additions) return;
  script.shared_at = additions;
  const auto copy = std::make_shared<Kept>(script);
  copy->compiled = false;
  copy->shared_at = 0;
  share([sha1, copy](Interpreter& other) {
    State& there = *other.state_;
    const auto found = there.kept.find(sha1);
    if (found == there.kept.end()) return there.Add(sha1, *copy);
    found->second.used = ++there.uses;
  });
}

void Interpreter::State::Clear() {
  for (const auto& [sha1, script] : kept) Drop(sha1);
  kept.clear();
  kept_bytes = 0;
}

void Interpreter::State::Drop(const std::string& name) {
  lua_pushnil(lua);
  lua_setfield(lua, LUA_REGISTRYINDEX, name.c_str());
}

void Interpreter::State::MakeRoom() {
  while (kept.size() > kKeptMax || (kept_bytes > kKeptBytesMax && kept.size() > 1)) {
    const auto oldest =
        std::ranges::min_element(kept, {}, [](const auto& one) { return one.second.used; });
    Drop(oldest->first);
    kept_bytes -= oldest->second.text.size();
    kept.erase(oldest);
  }
}

std::string Interpreter::Keep(std::string_view text, Reply& reply) {
  if (text.size() > kTextMax) {
    reply.Error(fmt::format("ERR a script may have {} bytes", kTextMax));
    return "";
  }
  if (state_->last_sha1.empty() || text != state_->last_text) {
    state_->last_sha1 = Sha1Hex(text);
    state_->last_text = text;
  }
  std::string sha1 = state_->last_sha1;
  if (const auto found = state_->kept.find(sha1); found != state_->kept.end()) {
    found->second.used = ++state_->uses;
    state_->Share(sha1, found->second);
    return sha1;
  }
  const FirstLine first = ReadFirstLine(text);
  if (!first.error.empty()) {
    reply.Error("ERR " + first.error);
    return "";
  }
  const std::string error = state_->Compile(text.substr(first.size), sha1, false);
  if (!error.empty()) {
    reply.Error("ERR Error compiling script (new function): " + error);
    return "";
  }
  state_->Add(sha1,
              {.text = std::string(text), .head_size = first.size, .declared = first.declared});
  state_->Share(sha1, state_->kept.at(sha1));
  return sha1;
}

std::size_t Interpreter::memory_bytes() const {
  return state_->machine.memory + state_->kept_bytes;
}

std::string Interpreter::LibraryId(std::string_view text) { return "library " + Sha1Hex(text); }

std::optional<Interpreter::Library> Interpreter::KeepLibrary(std::string_view text, Host& host,
                                                             std::uint64_t& steps, Reply& reply) {
  constexpr std::size_t kBytesOfStep = 2;
  const auto fails = [&](std::string_view error) {
    reply.Error(fmt::format("ERR {}", error));
    return std::nullopt;
  };
  if (text.size() > kTextMax) return fails(fmt::format("a library may have {} bytes", kTextMax));
  LibraryHead head = ReadLibraryHead(text);
  if (!head.error.empty()) return fails(head.error);
  steps += text.size() / kBytesOfStep;
  if (steps + kStepsOfAnyScript > kStepsMax) return fails("FUNCTION LOAD timeout");
  const std::string id = LibraryId(text);
  const std::string wrong = state_->Compile(text.substr(head.size), id, true);
  if (!wrong.empty()) return fails("Error compiling function: " + wrong);
  Reading reading{id, {}, ""};
  state_->machine.time_max = kTimeMax;
  const std::string raised = state_->RunBounded(ReadLibrary, &reading, host, kStepsMax - steps, 0);
  steps += state_->machine.steps;
  if (state_->machine.ended) reading.error = "FUNCTION LOAD timeout";
  if (!raised.empty()) reading.error = raised;
  const bool known = state_->kept.contains(id);
  const bool useful = reading.error.empty() && !reading.registration.functions.empty();
  if (!known && !useful) state_->Drop(id);
  if (!reading.error.empty()) return fails("Error registering functions: " + reading.error);
  if (!useful) return fails("No functions registered");
  if (!known) state_->Add(id, {.text = std::string(text), .head_size = head.size, .library = true});
  return Library{std::move(head.name), id, std::move(reading.registration.functions)};
}

bool Interpreter::Keeps(const std::string& sha1) const { return state_->kept.contains(sha1); }

std::optional<std::string_view> Interpreter::TextOf(const std::string& sha1) const {
  const auto found = state_->kept.find(sha1);
  if (found == state_->kept.end() || found->second.library) return std::nullopt;
  return found->second.text;
}

bool Interpreter::CopyTo(const std::string& sha1, Interpreter& other) const {
  if (other.Keeps(sha1)) return true;
  const auto found = state_->kept.find(sha1);
  if (found == state_->kept.end()) return false;
  State::Kept script = found->second;  // compiling may suspend the fiber
  const std::string_view body = std::string_view(script.text).substr(script.head_size);
  if (!other.state_->Compile(body, sha1, script.library).empty()) return false;
  script.compiled = true;
  other.state_->Add(sha1, std::move(script));
  return true;
}

void Interpreter::Forget() {
  state_->Clear();
  if (state_->share) state_->share([](Interpreter& other) { other.state_->Clear(); });
}

void Interpreter::ShareCache(std::function<void(const CacheChange&)> share) {
  state_->share = std::move(share);
}

Interpreter::Declared Interpreter::DeclaredBy(const std::string& sha1) const {
  return state_->kept.at(sha1).declared;
}

// Lua collects as it allocates; after a script that had much, nothing might be allocated for long.
void Interpreter::State::CollectSometimes() {
  constexpr std::size_t kGarbageMax = 4u << 20;
  if (machine.memory < memory_after_collection + kGarbageMax) return;
  lua_gc(lua, LUA_GCCOLLECT, 0);
  memory_after_collection = machine.memory;
}

std::string Interpreter::State::RunBounded(lua_CFunction function, void* argument, Host& host,
                                           std::uint64_t steps_max, std::uint64_t seed) {
  constexpr std::size_t kReplyKept = 64u << 10;
  COT_ASSERT(machine.host == nullptr);
  machine.host = &host;
  machine.protocol = 2;
  machine.random = seed;
  machine.steps = kStepsOfAnyScript;
  machine.steps_max = steps_max;
  machine.memory_max = machine.memory + kMemoryMax;
  machine.began = machine.now();
  machine.ended = false;
  machine.interval = Machine::kIntervalMax;
  machine.ticks = 0;
  *machine.json = {};
  std::string raised;
  if (lua_cpcall(lua, function, argument) != 0 && !machine.ended) {
    const char* const text = lua_tostring(lua, -1);
    raised = text != nullptr ? text : "execution failure";
  }
  machine.thread = nullptr;
  lua_sethook(lua, nullptr, 0, 0);
  lua_settop(lua, 0);
  machine.host = nullptr;
  machine.registration = nullptr;
  machine.memory_max = SIZE_MAX;
  if (machine.reply.capacity() > kReplyKept) machine.reply = {};
  COT_ASSERT(lua_cpcall(lua, LeaveNothing, nullptr) == 0);
  CollectSometimes();
  return raised;
}

Interpreter::Taken Interpreter::Execute(const Run& run, Host& host, Reply& reply) {
  const auto kept = state_->kept.find(run.sha1);
  COT_ASSERT(kept != state_->kept.end());
  kept->second.used = ++state_->uses;
  if (run.steps_max < kStepsOfAnyScript) return {0, true};
  if (State::Kept& script = kept->second; !script.compiled) {
    // It has compiled elsewhere, so only a bound can prevent it here.
    const std::string_view body = std::string_view(script.text).substr(script.head_size);
    if (!state_->Compile(body, run.sha1, false).empty()) return {0, true};
    script.compiled = true;
  }
  const std::size_t begin = reply.out().size();
  Execution execution{run, reply};
  state_->machine.time_max = run.time_max;
  const auto function = run.function.empty() ? ExecuteScript : ExecuteFunction;
  const std::string raised =
      state_->RunBounded(function, &execution, host, run.steps_max, run.seed);
  const Machine& machine = state_->machine;
  if (machine.ended || !raised.empty()) reply.out().resize(begin);
  if (!raised.empty())
    reply.Error(fmt::format("ERR Error running script {}, {:.100}",
                            run.function.empty() ? run.sha1 : run.function, raised));
  return {machine.steps, machine.ended};
}

}  // namespace coterie::redis::scripts
