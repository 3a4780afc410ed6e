#include "sql/types/extensions/extension.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/assert.h"
#include "sql/types/extensions/methods.h"

namespace coterie::sql {

namespace {

/// Its functions are stored in the catalog, as format version 10 has them (run/extensions.h).
ExtensionDefinition UuidOsspExtension() {
  return {.name = "uuid-ossp",
          .version = "1.1",
          .comment = "generate universally unique identifiers (UUIDs)"};
}

class ExtensionRegistry {
 public:
  struct Member {
    const ExtensionDefinition* extension = nullptr;
    const Type* type = nullptr;
    const Function* function = nullptr;
  };

  static const ExtensionRegistry& Get() {
    static const ExtensionRegistry registry;
    return registry;
  }

  std::span<const ExtensionDefinition> all() const { return all_; }
  Member Find(Oid oid) const {
    return IsExtensionMember(oid) ? members_[oid - kFirstExtensionMember] : Member();
  }
  const ExtensionCast* FindCast(Oid source, Oid target) const {
    const auto found = casts_.find({source, target});
    return found == casts_.end() ? nullptr : found->second;
  }

 private:
  ExtensionRegistry()
      : all_{BtreeGinExtension(), BtreeGistExtension(), CitextExtension(),
             HstoreExtension(),   LtreeExtension(),     StatStatementsExtension(),
             TrigramExtension(),  PgcryptoExtension(),  UnaccentExtension(),
             UuidOsspExtension(), AmcheckExtension(),   VectorExtension()} {
    std::ranges::sort(all_, {}, &ExtensionDefinition::name);
    for (const ExtensionDefinition& extension : all_) Add(extension);
  }

  Member& At(Oid oid) {
    COT_ASSERT(IsExtensionMember(oid));
    return members_[oid - kFirstExtensionMember];
  }

  void Add(const ExtensionDefinition& extension) {
    for (const Oid oid : MembersOf(extension)) {
      COT_ASSERT(At(oid).extension == nullptr);  // no two members have the same OID
      At(oid).extension = &extension;
    }
    for (const Type& type : extension.types) At(type.oid).type = &type;
    for (const ExtensionCast& cast : extension.casts) casts_[{cast.source, cast.target}] = &cast;
    for (const ExtensionFunction& one : extension.functions) {
      Function& row = functions_[one.oid];
      row.oid = one.oid;
      row.name = one.name;
      row.arguments = one.arguments;
      row.result = one.result;
      row.variadic = one.variadic;
      row.strict = one.strict;
      row.set = one.set;
      row.volatility = one.volatility;
      row.call = one.call;
      At(one.oid).function = &row;
    }
  }

  std::vector<ExtensionDefinition> all_;
  std::array<Member, kLastExtensionMember - kFirstExtensionMember + 1> members_{};
  std::map<Oid, Function> functions_;
  std::map<std::pair<Oid, Oid>, const ExtensionCast*> casts_;
};

}  // namespace

std::span<const ExtensionDefinition> AvailableExtensions() {
  return ExtensionRegistry::Get().all();
}

const ExtensionDefinition* FindAvailableExtension(std::string_view name) {
  // Every catalog has this one, and should not pay for building the registry.
  if (name == "plpgsql") return nullptr;
  const std::span<const ExtensionDefinition> all = AvailableExtensions();
  const auto found = std::ranges::find(all, name, &ExtensionDefinition::name);
  return found == all.end() ? nullptr : &*found;
}

std::vector<Oid> MembersOf(const ExtensionDefinition& extension) {
  std::vector<Oid> out;
  const auto add = [&out](const auto& members) {
    for (const auto& member : members) out.push_back(member.oid);
  };
  add(extension.types);
  add(extension.functions);
  add(extension.operators);
  add(extension.aggregates);
  add(extension.casts);
  add(extension.objects);
  add(extension.views);
  return out;
}

const ExtensionDefinition* ExtensionOfMember(Oid member) {
  return IsExtensionMember(member) ? ExtensionRegistry::Get().Find(member).extension : nullptr;
}

const TypeMethods* MethodsOfExtensionType(Oid type) {
  switch (type) {
    case type_oid::kCitext:
      return &kCitextMethods;
    case type_oid::kHstore:
      return &kHstoreMethods;
    case type_oid::kLtree:
      return &kLtreeMethods;
    case type_oid::kLquery:
      return &kLqueryMethods;
    case type_oid::kLtxtquery:
      return &kLtxtqueryMethods;
    case type_oid::kVector:
    case type_oid::kHalfvec:
    case type_oid::kSparsevec:
      return &kVectorMethods;
    default:
      return nullptr;
  }
}

const Type* FindExtensionType(Oid type) { return ExtensionRegistry::Get().Find(type).type; }

const Function* FindExtensionFunction(Oid function) {
  if (!IsExtensionMember(function)) return nullptr;
  return ExtensionRegistry::Get().Find(function).function;
}

const ExtensionCast* FindExtensionCast(Oid source, Oid target) {
  if (!IsExtensionMember(source) && !IsExtensionMember(target)) return nullptr;
  return ExtensionRegistry::Get().FindCast(source, target);
}

}  // namespace coterie::sql
