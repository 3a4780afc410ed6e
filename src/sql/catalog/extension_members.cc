#include "sql/catalog/extension_members.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "sql/catalog/acl.h"
#include "sql/catalog/routines.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

class MemberBuilder {
 public:
  explicit MemberBuilder(const catalog::Extension& extension) : extension_(extension) {}

  MemberEntries Build(const ExtensionDefinition& definition) && {
    for (const Type& type : definition.types) {
      if (type.element == 0) AddObject(type.oid, ObjectKind::kType, type.name);
    }
    for (const ExtensionObject& one : definition.objects)
      AddObject(one.oid, KindFor(one), one.name);
    for (const ExtensionFunction& one : definition.functions) AddFunction(one);
    for (const ExtensionOperator& one : definition.operators) AddOperator(one);
    for (const ExtensionAggregate& one : definition.aggregates) AddAggregate(one);
    for (const ExtensionCast& one : definition.casts) AddCast(one);
    for (const ExtensionView& one : definition.views) AddView(one);
    return std::move(out_);
  }

 private:
  static ObjectKind KindFor(const ExtensionObject& object) {
    if (object.kind == ExtensionObject::Kind::kOperatorClass) return ObjectKind::kOperatorClass;
    return object.kind == ExtensionObject::Kind::kTemplate ? ObjectKind::kTemplate
                                                           : ObjectKind::kDictionary;
  }

  template <class Entry>
  Entry NewEntry(Oid oid, std::string_view name) const {
    Entry entry;
    entry.set_oid(oid);
    entry.set_name(std::string(name));
    entry.set_schema(extension_.schema());
    const auto& changes = extension_.members();
    const auto changed = std::ranges::find(changes, oid, &catalog::Extension::Member::oid);
    if (changed == changes.end()) return entry;
    entry.set_comment(changed->comment());
    if (changed->has_security()) *entry.mutable_security() = changed->security();
    return entry;
  }

  catalog::Function& NewFunction(Oid oid, std::string_view name, std::span<const Oid> arguments,
                                 Oid result) {
    const auto function =
        std::make_shared<catalog::Function>(NewEntry<catalog::Function>(oid, name));
    function->set_extension(extension_.oid());
    function->set_result(result);
    function->set_volatility("i");
    for (const Oid type : arguments) function->add_arguments()->set_type(type);
    out_.functions.push_back(function);
    return *function;
  }

  void AddObject(Oid oid, ObjectKind kind, std::string_view name) {
    auto object = NewEntry<catalog::Object>(oid, name);
    object.set_built_in_kind(static_cast<std::uint32_t>(kind));
    out_.objects.push_back(std::make_shared<const catalog::Object>(std::move(object)));
  }

  void AddFunction(const ExtensionFunction& from) {
    catalog::Function& function = NewFunction(from.oid, from.name, from.arguments, from.result);
    function.set_volatility(std::string(1, from.volatility));
    function.set_strict(from.strict);
    function.set_set(from.set);
    if (!from.is_public && !function.security().has_acl()) {
      catalog::AclItem& item = *function.mutable_security()->mutable_acl()->add_items();
      item.set_grantee(OwnerOf(function.security()));
      item.set_grantor(item.grantee());
      item.set_privileges(privilege::kExecute);
    }
    function.set_parallel("s");
    const std::size_t required = from.arguments.size() - from.defaults.size();
    for (std::size_t i = 0; i < from.arguments.size(); ++i) {
      catalog::Argument& input = *function.mutable_arguments(static_cast<int>(i));
      if (i < from.names.size()) input.set_name(std::string(from.names[i]));
      if (i >= required) {
        input.set_default_text(std::string(from.defaults[i - required]));
        input.mutable_bindings();
      }
      catalog::Argument& parameter = *function.add_parameters() = input;
      parameter.set_mode(from.variadic && i + 1 == from.arguments.size() ? "v" : "i");
    }
    for (const Field& field : from.outputs) {
      catalog::Argument& output = *function.add_columns();
      output.set_name(field.name);
      output.set_type(field.type);
      (*function.add_parameters() = output).set_mode("o");
    }
  }

  void AddOperator(const ExtensionOperator& from) {
    const Function& called = *FindFunction(from.function);
    catalog::Function& entry = NewFunction(from.oid, from.name, called.arguments, called.result);
    entry.set_kind(std::string(1, static_cast<char>(RoutineKind::kOperator)));
    entry.set_implementation(from.function);
  }

  void AddAggregate(const ExtensionAggregate& from) {
    const Function& transition = *FindFunction(from.transition);
    const Oid type = transition.arguments[1];
    catalog::Function& entry = NewFunction(from.oid, from.name, {&type, 1}, type);
    entry.set_kind(std::string(1, static_cast<char>(RoutineKind::kAggregate)));
    entry.set_parallel("s");
    entry.mutable_aggregate()->set_transition_function(from.transition);
    if (transition.result == type) entry.mutable_aggregate()->set_combine_function(from.transition);
    entry.mutable_aggregate()->set_state_type(transition.result);
    entry.mutable_aggregate()->set_final_function(from.final_function);
    entry.mutable_aggregate()->set_has_initial(!from.initial.empty());
    entry.mutable_aggregate()->set_initial(std::string(from.initial));
  }

  // The binder finds these casts by their types, so they must not have the name of users' casts.
  void AddCast(const ExtensionCast& from) {
    catalog::Function& entry = NewFunction(from.oid, "", {&from.source, 1}, from.target);
    entry.set_kind(std::string(1, static_cast<char>(RoutineKind::kCast)));
    entry.set_implementation(from.function);
    entry.set_cast_context(std::string(1, from.context));
  }

  void AddView(const ExtensionView& from) {
    auto view = NewEntry<catalog::Relation>(from.oid, from.name);
    view.set_kind("v");
    view.set_owner(kPostgresRole);
    view.set_query(std::string(from.query));
    view.set_mergeable(true);
    view.mutable_bindings();
    for (const Field& field : from.columns) {
      catalog::Column& column = *view.add_columns();
      column.set_name(field.name);
      column.set_type(field.type);
      column.set_modifier(field.modifier);
    }
    out_.views.push_back(std::make_shared<const Table>(std::move(view)));
  }

  const catalog::Extension& extension_;
  MemberEntries out_;
};

}  // namespace

MemberEntries MemberEntriesOf(const catalog::Extension& extension) {
  const ExtensionDefinition* const definition = FindAvailableExtension(extension.name());
  return definition == nullptr ? MemberEntries() : MemberBuilder(extension).Build(*definition);
}

std::vector<Oid> MemberOids(std::string_view extension) {
  const ExtensionDefinition* const definition = FindAvailableExtension(extension);
  std::vector<Oid> out = definition == nullptr ? std::vector<Oid>() : MembersOf(*definition);
  std::erase_if(out, [](Oid member) { return EntryOfMember(member) != member; });
  return out;
}

std::vector<Oid> MemberFunctionsIn(const Catalog& catalog, Oid schema) {
  std::vector<Oid> out;
  for (const auto& [oid, extension] : catalog.extensions()) {
    if (extension.schema() != schema) continue;
    for (const Oid member : MemberOids(extension.name())) {
      if (catalog.functions().contains(member)) out.push_back(member);
    }
  }
  return out;
}

Oid EntryOfMember(Oid object) {
  const Type* const type = IsExtensionMember(object) ? FindExtensionType(object) : nullptr;
  return type != nullptr && type->element != 0 ? type->element : object;
}

const catalog::Extension* InstalledExtensionOf(const Catalog& catalog, Oid member) {
  const ExtensionDefinition* const definition = ExtensionOfMember(member);
  return definition == nullptr ? nullptr : catalog.FindExtension(definition->name);
}

std::string EqualityOperatorOf(const Catalog& catalog, Oid type) {
  const ObjectPtr member = catalog.FindObject(RepresentationOf(type));
  if (member == nullptr || !IsExtensionMember(member->oid())) return "OPERATOR(pg_catalog.=)";
  return fmt::format("OPERATOR({}.=)", Quoted(catalog.SchemaName(member->schema())));
}

bool YieldsToUsers(const catalog::Function& function) {
  return function.oid() >= kPgcryptoOids && function.oid() < kTrigramOids;
}

}  // namespace coterie::sql
