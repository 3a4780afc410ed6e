// FCALL and FUNCTION: libraries are records of the keyspace, and so are the names of their
// functions. A call is guarded by its function's record: none runs as it was before a LOAD that
// came first.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/coding.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/scripting.h"
#include "model/redis/rdb/input.h"
#include "model/redis/rdb/value.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

using Function = scripts::Interpreter::Function;
using Library = scripts::Interpreter::Library;

/// In front of a library's text in a dump [RDB version 10].
constexpr std::uint8_t kLibraryOpcode = 245;
/// Of all libraries of a keyspace: one transaction can restore them.
constexpr std::size_t kLibrariesBytesMax = 1u << 20;

struct Registered {
  std::string library;  ///< its name
  std::string id;       ///< of its text
  Function function;
};

std::string Encode(const Registered& registered) {
  std::string out;
  PutLengthPrefixed(out, registered.library);
  PutLengthPrefixed(out, registered.id);
  PutLengthPrefixed(out, registered.function.name);
  PutVarint(out, registered.function.flags);
  if (registered.function.description) PutLengthPrefixed(out, *registered.function.description);
  return out;
}

/// nullopt: no Encode made it.
std::optional<Registered> Decode(std::string_view bytes) {
  const auto library = GetLengthPrefixed(bytes);
  const auto id = library ? GetLengthPrefixed(bytes) : std::nullopt;
  const auto name = id ? GetLengthPrefixed(bytes) : std::nullopt;
  const auto flags = name ? GetVarint(bytes) : std::nullopt;
  if (!flags) return std::nullopt;
  Registered registered{std::string(*library), std::string(*id), {std::string(*name), {}, 0}};
  registered.function.flags = static_cast<std::uint32_t>(*flags);
  if (bytes.empty()) return registered;
  const auto description = GetLengthPrefixed(bytes);
  if (!description || !bytes.empty()) return std::nullopt;
  registered.function.description = std::string(*description);
  return registered;
}

/// What there is: texts by library, functions by their names in lower case.
struct All {
  std::map<std::string, std::string> texts;
  std::map<std::string, Registered> functions;

  void Remove(const std::string& library) {
    texts.erase(library);
    std::erase_if(functions, [&](const auto& one) { return one.second.library == library; });
  }
};

All Read(KvTransaction& kv) {
  All all;
  for (auto& entry : kv.Scan(Libraries(), 0))
    all.texts[entry.record.substr(Libraries().begin.size())] = std::move(entry.value);
  for (const auto& entry : kv.Scan(Functions(), 0)) {
    auto registered = Decode(entry.value);
    if (registered) all.functions[ToLower(registered->function.name)] = std::move(*registered);
  }
  return all;
}

std::string TooLarge() {
  return fmt::format("the libraries of a keyspace may have {} bytes", kLibrariesBytesMax);
}

/// Adds a library. Redis's error; "": it has its place.
std::string Add(All& all, const Library& library, std::string text, bool replace,
                std::string_view quote) {
  if (all.texts.contains(library.name)) {
    if (!replace) return fmt::format("Library {0}{1}{0} already exists", quote, library.name);
    all.Remove(library.name);
  }
  for (const Function& function : library.functions) {
    const std::string name = ToLower(function.name);
    if (all.functions.contains(name))
      return fmt::format("Function {} already exists", function.name);
    all.functions[name] = {library.name, library.id, function};
  }
  all.texts[library.name] = std::move(text);
  std::size_t bytes = 0;
  for (const auto& [name, one] : all.texts) bytes += one.size();
  return bytes <= kLibrariesBytesMax ? "" : TooLarge();
}

/// Has `next` be what there is instead of `old`. A function's record is written with its library's,
/// also if it is the same: it guards the calls.
void Write(KvTransaction& kv, const All& old, const All& next) {
  std::set<std::string> written;
  for (const auto& [name, text] : next.texts) {
    const auto before = old.texts.find(name);
    if (before != old.texts.end() && before->second == text) continue;
    kv.Put(LibraryRecord(name), text);
    written.insert(name);
  }
  for (const auto& [name, text] : old.texts)
    if (!next.texts.contains(name)) kv.Erase(LibraryRecord(name));
  for (const auto& [name, registered] : next.functions)
    if (written.contains(registered.library)) kv.Put(FunctionRecord(name), Encode(registered));
  for (const auto& [name, registered] : old.functions)
    if (!next.functions.contains(name)) kv.Erase(FunctionRecord(name));
}

/// Calls `change` with what there is, and has it be what that leaves; an error changes nothing.
template <class Change>
void Modify(const Call& call, Change change) {
  KvTransaction& kv = call.objects().kv();
  kv.GuardScans(true);
  const All old = Read(kv);
  kv.GuardScans(false);
  All next = old;
  const std::string error = change(next);
  if (!error.empty()) return call.reply.Error("ERR " + error);
  Write(kv, old, next);
}

std::optional<Library> Keep(const Call& call, std::string_view text, Reply& reply) {
  Scripting& scripting = *call.view.scripting();
  LibraryReader reader(scripting);
  return scripting.interpreter.KeepLibrary(text, reader, call.view.script_steps, reply);
}

void Load(const Call& call) {
  bool replace = false;
  for (const std::string_view option : call.words.subspan(2, call.size() - 3)) {
    if (!IsWord(option, "replace"))
      return call.reply.Error(fmt::format("ERR Unknown option given: {}", option));
    replace = true;
  }
  const std::string text(call.words.back());
  const auto library = Keep(call, text, call.reply);
  if (!library) return;
  Modify(call, [&](All& all) {
    std::string error = Add(all, *library, text, replace, "'");
    if (error.empty()) call.reply.Bulk(library->name);
    return error;
  });
}

void Delete(const Call& call) {
  Modify(call, [&](All& all) -> std::string {
    const std::string name(call[2]);
    if (!all.texts.contains(name)) return "Library not found";
    all.Remove(name);
    call.reply.Ok();
    return "";
  });
}

void Flush(const Call& call) {
  const bool known = call.size() == 2 || IsWord(call[2], "sync") || IsWord(call[2], "async");
  if (!known) return call.reply.Error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
  Modify(call, [&](All& all) {
    all = {};
    call.reply.Ok();
    return std::string();
  });
}

void ReplyFunction(const Function& function, Reply& reply) {
  reply.Map(3);
  reply.Bulk("name");
  reply.Bulk(function.name);
  reply.Bulk("description");
  if (function.description) {
    reply.Bulk(*function.description);
  } else {
    reply.Null();
  }
  reply.Bulk("flags");
  std::vector<std::string_view> flags;
  for (const std::string_view flag : scripts::kFlagNames)
    if ((function.flags & scripts::FlagOf(flag)) != 0) flags.push_back(flag);
  reply.Set(flags.size());
  for (const std::string_view flag : flags) reply.Simple(flag);
}

void List(const Call& call) {
  std::optional<std::string> pattern;
  bool with_code = false;
  for (std::size_t i = 2; i < call.size(); ++i) {
    if (!with_code && IsWord(call[i], "withcode")) {
      with_code = true;
    } else if (!pattern && IsWord(call[i], "libraryname")) {
      if (++i == call.size()) return call.reply.Error("ERR library name argument was not given");
      pattern = ToLower(call[i]);
    } else {
      return call.reply.Error(fmt::format("ERR Unknown argument {}", call[i]));
    }
  }
  All all = Read(call.objects().kv());
  std::erase_if(all.texts, [&](const auto& one) {
    return pattern && !GlobMatch(*pattern, ToLower(one.first));
  });
  call.reply.Array(all.texts.size());
  for (const auto& [name, text] : all.texts) {
    const auto is_of = [&](const auto& one) { return one.second.library == name; };
    call.reply.Map(with_code ? 4 : 3);
    call.reply.Bulk("library_name");
    call.reply.Bulk(name);
    call.reply.Bulk("engine");
    call.reply.Bulk("LUA");
    call.reply.Bulk("functions");
    call.reply.Array(static_cast<std::size_t>(std::ranges::count_if(all.functions, is_of)));
    for (const auto& one : all.functions)
      if (is_of(one)) ReplyFunction(one.second.function, call.reply);
    if (!with_code) continue;
    call.reply.Bulk("library_code");
    call.reply.Bulk(text);
  }
}

// No other command is answered while a function runs.
void Stats(const Call& call) {
  const All all = Read(call.objects().kv());
  call.reply.Map(2);
  call.reply.Bulk("running_script");
  call.reply.Null();
  call.reply.Bulk("engines");
  call.reply.Map(1);
  call.reply.Bulk("LUA");
  call.reply.Map(2);
  call.reply.Bulk("libraries_count");
  call.reply.Integer(static_cast<std::int64_t>(all.texts.size()));
  call.reply.Bulk("functions_count");
  call.reply.Integer(static_cast<std::int64_t>(all.functions.size()));
}

void Dump(const Call& call) {
  std::string payload;
  for (const auto& [name, text] : Read(call.objects().kv()).texts) {
    // A string as a value has it, behind another type.
    std::string one = rdb::Encode({.string = text});
    one.front() = static_cast<char>(kLibraryOpcode);
    payload += one;
  }
  call.reply.Bulk(rdb::Seal(std::move(payload)));
}

void Restore(const Call& call) {
  constexpr std::string_view kWrong = "ERR DUMP payload version or checksum are wrong";
  const bool flush = call.size() == 4 && IsWord(call[3], "flush");
  const bool replace = call.size() == 4 && IsWord(call[3], "replace");
  if (call.size() > 4)
    return call.reply.Error(
        "ERR unknown subcommand or wrong number of arguments for 'RESTORE'. Try FUNCTION HELP.");
  if (call.size() == 4 && !flush && !replace && !IsWord(call[3], "append"))
    return call.reply.Error(
        "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
  const auto body = rdb::Open(call[2]);
  if (!body) return call.reply.Error(kWrong);
  std::vector<std::pair<Library, std::string>> libraries;
  rdb::Input in(*body);
  std::size_t bytes = 0;
  while (!in.rest().empty()) {
    if (in.Byte() != kLibraryOpcode) return call.reply.Error("ERR given type is not a function");
    std::string text = in.String();
    if (!in.ok()) break;
    bytes += text.size();
    if (bytes > kLibrariesBytesMax) return call.reply.Error("ERR " + TooLarge());
    auto library = Keep(call, text, call.reply);
    if (!library) return;
    libraries.emplace_back(std::move(*library), std::move(text));
  }
  if (!in.ok()) return call.reply.Error("ERR Failed loading library data");
  Modify(call, [&](All& all) {
    if (flush) all = {};
    std::string error;
    for (auto& [library, text] : libraries) {
      if (error.empty()) error = Add(all, library, std::move(text), replace, "");
    }
    if (error.empty()) call.reply.Ok();
    return error;
  });
}

void FunctionCommand(const Call& call) {
  const std::string_view what = call[1];
  const std::size_t size = call.size();
  if (IsWord(what, "load") && size > 2) return Load(call);
  if (IsWord(what, "delete") && size == 3) return Delete(call);
  if (IsWord(what, "flush") && size <= 3) return Flush(call);
  if (IsWord(what, "list")) return List(call);
  if (IsWord(what, "stats") && size == 2) return Stats(call);
  if (IsWord(what, "dump") && size == 2) return Dump(call);
  if (IsWord(what, "restore") && size > 2) return Restore(call);
  call.reply.Error(fmt::format(
      "ERR unknown subcommand or wrong number of arguments for '{:.128}'. Try FUNCTION HELP.",
      what));
}

/// The id of the text that has the function, which the interpreter keeps; "" with the error
/// written.
std::string Prepare(const Call& call, const Registered& registered) {
  if (call.view.scripting()->interpreter.Keeps(registered.id)) return registered.id;
  const auto text = call.objects().kv().Peek(LibraryRecord(registered.library));
  const bool same = text && scripts::Interpreter::LibraryId(text->value) == registered.id;
  if (same) {
    const auto library = Keep(call, text->value, call.reply);
    return library ? library->id : "";
  }
  call.reply.Error("ERR Function not found");
  return "";
}

void Fcall(const Call& call) {
  const bool reads_only = call.command.id == CommandId::kFcallRo;
  KvTransaction& kv = call.objects().kv();
  const std::string name = FunctionRecord(ToLower(call[1]));
  const auto record = COT_ORDERED_MUTANT(kStaleFunction) ? kv.Peek(name) : kv.Get(name);
  const auto registered = record ? Decode(record->value) : std::nullopt;
  if (!registered) return call.reply.Error("ERR Function not found");
  const auto size = ParseInteger(call[2]);
  const std::size_t rest = call.size() - 3;
  if (!size) return call.reply.Error("ERR Bad number of keys provided");
  if (*size > static_cast<std::int64_t>(rest))
    return call.reply.Error("ERR Number of keys can't be greater than number of args");
  if (*size < 0) return call.reply.Error("ERR Number of keys can't be negative");
  const bool writes = (registered->function.flags & scripts::kNoWrites) == 0;
  if (reads_only && writes)
    return call.reply.Error("ERR Can not execute a script with write flag using *_ro command.");
  const std::string id = Prepare(call, *registered);
  if (id.empty()) return;
  const auto keys = static_cast<std::size_t>(*size);
  RunScript(call,
            {.sha1 = id,
             .function = registered->function.name,
             .keys = call.words.subspan(3, keys),
             .arguments = call.words.subspan(3 + keys)},
            !writes, (registered->function.flags & scripts::kAllowOom) != 0);
}

}  // namespace

Handler FunctionHandler(CommandId id) {
  switch (id) {
    case CommandId::kFcall:
    case CommandId::kFcallRo:
      return Fcall;
    case CommandId::kFunction:
      return FunctionCommand;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
