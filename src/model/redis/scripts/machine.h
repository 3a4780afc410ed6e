#pragma once

// For this room alone: what its C functions share, and what a script has taken so far.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <lua.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/scripts/interpreter.h"

namespace coterie::redis::scripts {

/// The field of a metatable by which cjson encodes a table as an array, even an empty one.
inline constexpr const char* kJsonArrayMark = "__is_cjson_array";

/// Settings of cjson; a script's own hold until it ends.
struct JsonOptions {
  enum Switch : std::uint8_t { kOff, kOn, kNull };

  int sparse_convert = kOff;
  int sparse_ratio = 2;
  int sparse_safe = 10;
  int encode_depth_max = 1000;
  int decode_depth_max = 1000;
  int encode_invalid_numbers = kOff;
  int decode_invalid_numbers = kOn;
  int mark_arrays = kOff;  ///< decoded arrays get a metatable with kJsonArrayMark
  int precision = 14;
  int keep_buffer = kOn;  ///< has no effect
};

/// What the text of a library registers while it runs.
struct Registration {
  std::string_view wanted;  ///< the function that is called then; "": they are all told
  std::vector<Interpreter::Function> functions;
};

struct Machine {
  std::function<Instant()> now;

  std::size_t memory = 0;
  std::size_t memory_max = SIZE_MAX;
  std::uint64_t steps = 0;
  std::uint64_t steps_max = UINT64_MAX;
  Instant began{};
  Duration time_max = kTimeMax;
  bool ended = false;
  /// Instructions, or calls of Tick, between two checks of the limits. One instruction can read a
  /// whole string or table, so the interval shrinks as the script allocates larger ones.
  static constexpr int kIntervalMax = 1000, kIntervalMin = 4;
  int interval = kIntervalMax;
  int ticks = 0;                ///< since the last check
  lua_State* thread = nullptr;  ///< the script's main thread, while its instructions are counted

  Host* host = nullptr;  ///< null: no script runs
  int protocol = 2;      ///< of redis.call
  std::uint64_t random = 0;
  std::string reply;  ///< of the present call
  std::vector<std::string_view> words;
  Registration* registration = nullptr;  ///< null: no library is being read

  JsonOptions* json = nullptr;
  std::vector<const void*> read_only;  ///< tables that no script may change
};

/// Behind any state of one interpreter, those of coroutines included.
Machine& MachineOf(lua_State* lua);
/// lua_Alloc with the Machine: refuses what is over its bound.
void* Allocate(void* machine, void* block, std::size_t old_size, std::size_t size);

/// Counts steps, looks at the clock, and ends the script if it is over a bound: as an error that
/// comes again with the next instruction.
void Take(lua_State* lua, std::uint64_t steps);
/// Take for tight loops: reads the clock only once in an interval. `steps` may be 0.
void Tick(lua_State* lua, std::uint64_t steps);
void End(lua_State* lua);
/// Has Lua count the instructions of the main thread.
void CountSteps(lua_State* lua);
/// The same for a coroutine, at the shortest interval.
void CountStepsClosely(lua_State* coroutine);

bool IsReadOnly(lua_State* lua, int index);
/// An error without a place, as Lua's own functions raise it.
int Raise(lua_State* lua, const char* message);
int RaiseReadOnly(lua_State* lua);
/// The string at `index`; an argument error if there is none.
std::string_view TextAt(lua_State* lua, int index);
void PushText(lua_State* lua, std::string_view text);
/// As x86 converts what is out of range, and so Redis.
std::int64_t ToInteger(double number);

/// {err = "CODE message"}; without its leading '-' the error has the code ERR.
void PushError(lua_State* lua, std::string_view error);
/// The first reply of `in`, as a script sees it; `in` goes behind it. Requires: a Reply wrote it.
void PushReply(lua_State* lua, std::string_view& in);
/// What a script returned, from the top of the stack.
void WriteReply(lua_State* lua, Reply& reply);

/// Lua's function of a text, or nil and the error. Bytecode is refused.
int PushCompiled(lua_State* lua, std::string_view text, const char* name);

// What runs below lua_cpcall, with one of these as its argument.
struct Execution {
  const Interpreter::Run& run;
  Reply& reply;
};
int ExecuteScript(lua_State* lua);
int ExecuteFunction(lua_State* lua);
struct Reading {
  const std::string& id;  ///< of a library that is compiled
  Registration registration;
  std::string error;
};
int ReadLibrary(lua_State* lua);
/// Takes back what was set for one script.
int LeaveNothing(lua_State* lua);

// Libraries. Each leaves its table on the stack, but for those that change what is there.
void PushBitLibrary(lua_State* lua);
void PushRedisLibrary(lua_State* lua);
void PushJsonLibrary(lua_State* lua);
void PushMsgpackLibrary(lua_State* lua);
void PushStructLibrary(lua_State* lua);
/// Replaces what could run long without an instruction in `string`, on top of the stack.
void ReplaceStringFunctions(lua_State* lua);
/// Wraps the functions of Lua's libraries whose time depends on their arguments.
void ChargeForLibraryFunctions(lua_State* lua);
/// Globals as Redis has them; what they lead to cannot be changed.
void FurnishGlobals(lua_State* lua);
/// Sets a global that scripts may read. Takes the value from the stack.
void SetGlobal(lua_State* lua, const char* name);
/// In place of the table on top one through which it is read, and cannot be changed.
void Seal(lua_State* lua);
/// From here on what is read of a global that is not there is an error. Of the table on top.
void RefuseMissing(lua_State* lua);

// Libraries see other globals while they register their functions than these do when they run.
void FurnishLibraries(lua_State* lua);
/// Gives the function on top the globals of libraries.
void SetLibraryGlobals(lua_State* lua);
void SwitchLibraryGlobals(lua_State* lua, bool registering);
/// The function that the last registration wanted; nil.
void PushWanted(lua_State* lua);
void ForgetWanted(lua_State* lua);

/// redis.log, and the numbers of its levels, in the table on top.
void AddLog(lua_State* lua);
void AddVersion(lua_State* lua);
/// Raises {err = "ERR ..."}.
int RaiseError(lua_State* lua, const char* error);

/// The settings of the cjson instance whose function is running.
JsonOptions& JsonOptionsOf(lua_State* lua);
/// Whether the stack allows one more level of nesting, whatever the settings allow.
bool HasRoomForJsonTable(lua_State* lua);
int DecodeJson(lua_State* lua);

}  // namespace coterie::redis::scripts
