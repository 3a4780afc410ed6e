// /mesh/keys: Consul's key-value store, with the permissions of Consul's API.
#include "door/admin/mesh_keys.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/coding.h"
#include "base/prefix_end.h"
#include "base/text.h"
#include "door/admin/reply.h"
#include "mesh/entry_limits.h"
#include "runtime/executor.h"
#include "security/base64.h"
#include "service/mesh/control_plane.h"

namespace coterie::door::admin {
namespace {

constexpr std::size_t kMeshKeysPerPage = 200;
constexpr std::size_t kMeshKeysPerYield = 1000;

json::Object MeshEntrySummary(const mesh::Record& record) {
  const mesh::Entry& entry = record.entry();
  return {{"key", entry.key()},
          {"size", entry.value().size()},
          {"flags", entry.flags()},
          {"session", json::OrNull(entry.session())},
          {"create_index", record.create_index()},
          {"modify_index", record.modify_index()}};
}

}  // namespace

// A folder is listed only if the user may read a key in it, and `next` is derived from a listed
// name, so a page reveals nothing about other keys.
AsyncResponse ListMeshKeys(Call* call) {
  const mesh::Caller caller{*call->parts.access, call->user};
  const std::string prefix = call->QueryText("prefix");
  const std::optional<std::string> start = text::HexDecode(call->QueryText("from"));
  if (!start) co_return Bad("'from' must be the 'next' of an earlier page.");
  std::string from = prefix + *start;
  COT_CO_TRY(co_await call->parts.mesh->Sync());

  json::Array keys;
  json::Array folders;
  std::size_t listed = 0;
  std::string next;
  for (std::size_t examined = 1; listed < kMeshKeysPerPage; ++examined) {
    if (examined % kMeshKeysPerYield == 0) co_await runtime::Yield(call->node.world().executor());
    const mesh::Record* const record = call->parts.mesh->registry().FindFrom(mesh::EntryKey(from));
    if (record == nullptr || !record->key().starts_with(mesh::EntryKey(prefix))) break;
    const std::string& key = record->entry().key();
    from = key + '\0';
    if (!caller.MayRead(*record)) continue;
    if (const std::size_t slash = key.find('/', prefix.size()); slash == std::string::npos) {
      keys.Add(MeshEntrySummary(*record));
    } else {
      const std::string folder = key.substr(0, slash + 1);
      folders.Add(folder);
      from = PrefixEnd(folder);
    }
    if (++listed == kMeshKeysPerPage) next = Hex(from.substr(prefix.size()));
  }
  co_return JsonReply({{"keys", keys}, {"folders", folders}, {"next", json::OrNull(next)}});
}

AsyncResponse GetMeshKey(Call* call) {
  const mesh::Caller caller{*call->parts.access, call->user};
  const std::string key = text::PercentDecode(call->name(), false);
  COT_CO_TRY(caller.Require(access::kRead, mesh::Object::kKey, key));
  COT_CO_TRY(co_await call->parts.mesh->Sync());
  const mesh::Record* const record = call->parts.mesh->registry().Find(mesh::EntryKey(key));
  if (record == nullptr) co_return Fail(ErrorCode::kKeyNotFound, key);
  json::Object body = MeshEntrySummary(*record);
  body.Add({{"value_base64", security::ToBase64(record->entry().value())},
            {"writable", caller.May(access::kWrite, mesh::Object::kKey, key)}});
  co_return JsonReply(body);
}

AsyncResponse ChangeMeshKey(Call* call) {
  const mesh::Caller caller{*call->parts.access, call->user};
  const std::string key = text::PercentDecode(call->name(), false);
  COT_CO_TRY(caller.Require(access::kWrite, mesh::Object::kKey, key));
  const std::optional<std::uint64_t> index = call->QueryNumber("cas");
  if (!index) co_return Bad("'cas' must be the key's modify_index, or 0 for a new key.");
  const std::optional<std::uint64_t> flags = call->QueryNumber("flags");
  if (!flags && call->Query("flags").has_value()) co_return Bad("'flags' must be a number.");
  if (key.size() > mesh::kKeyBytesMax || call->request.body.size() > mesh::kValueBytesMax)
    co_return Fail(ErrorCode::kTooLarge, "A key has at most 4 KiB, and a value 512 KiB.");

  mesh::Command command;
  mesh::KeyOperation& operation = *command.mutable_keys()->add_operations();
  operation.set_verb(call->request.method == "DELETE" ? mesh::KeyOperation::DELETE_CAS
                                                      : mesh::KeyOperation::CAS);
  operation.set_index(*index);
  operation.mutable_entry()->set_key(key);
  operation.mutable_entry()->set_value(call->request.body);
  operation.mutable_entry()->set_flags(flags.value_or(0));
  COT_CO_ASSIGN(const mesh::Reply reply,
                co_await call->parts.mesh->Execute(&caller, std::move(command)));
  co_return JsonReply({{"applied", reply.conflict().empty()}, {"index", reply.index()}});
}

}  // namespace coterie::door::admin
