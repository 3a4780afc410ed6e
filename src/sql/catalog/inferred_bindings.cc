#include "sql/catalog/inferred_bindings.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "sql/catalog/resolver.h"
#include "sql/catalog/routines.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

class BindingInference {
 public:
  BindingInference(Oid schema, const Catalog& catalog, const CatalogNames& names)
      : fallbacks_{schema, kPublic}, catalog_(catalog), names_(names) {}

  /// `source`: the only relation that the query can read; 0: it is to be looked up.
  catalog::Bindings Of(const Node& root, Oid source) && {
    const std::set<std::string_view> read = NamesReadBy(root);
    for (const ProtobufCMessage* const node : NodesBelow(root)) {
      if (node->descriptor == &pg_query__range_var__descriptor) {
        const auto& name = *reinterpret_cast<const PgQuery__RangeVar*>(node);
        if (*name.schemaname != '\0' || read.contains(name.relname)) AddRelation(name, source);
      } else if (node->descriptor == &pg_query__type_name__descriptor) {
        AddType(Words(COT_NODES(reinterpret_cast<const PgQuery__TypeName*>(node), names)));
      } else if (node->descriptor == &pg_query__func_call__descriptor) {
        AddCall(*reinterpret_cast<const PgQuery__FuncCall*>(node));
      }
    }
    return std::move(out_);
  }

 private:
  using Name = std::vector<std::string>;

  static Name Words(Nodes name) {
    Name out;
    for (const Node* node : name) out.emplace_back(WordOf(node));
    return out;
  }

  /// What `find` gives for the name as written, or else for it in one of the fallback schemas.
  template <class Find>
  Oid Resolve(const Name& name, Find find) const {
    Oid oid = find(name);
    for (const Oid schema : fallbacks_) {
      if (oid != 0 || name.size() > 1) break;
      oid = find(Name{std::string(catalog_.SchemaName(schema)), name.back()});
    }
    return oid < kFirstUserOid ? 0 : oid;
  }

  Oid ResolveRelation(const Name& name) const {
    return Resolve(name, [this](const Name& one) { return names_.FindRelation(one); });
  }

  catalog::Bindings::Name& Add(std::string kind, const Name& words, Oid oid) {
    catalog::Bindings::Name& name = *out_.add_names();
    name.set_kind(std::move(kind));
    name.set_oid(oid);
    for (const std::string& word : words) name.add_words(word);
    return name;
  }

  void AddRelation(const PgQuery__RangeVar& written, Oid source) {
    Name words = {written.relname};
    if (*written.schemaname != '\0') words.insert(words.begin(), written.schemaname);
    const TablePtr table = catalog_.Find(source != 0 ? source : ResolveRelation(words));
    if (table == nullptr) return;
    catalog::Bindings::Name& name = Add("r", words, table->oid());
    name.add_offsets(static_cast<std::uint32_t>(written.location));
    for (const catalog::Column& column : table->stored.columns())
      name.add_columns(column.dropped() ? "" : column.name());
  }

  void AddType(const Name& words) {
    if (words.empty()) return;
    // The definition is older than format version 11, and cannot mean what that added.
    const Type* const built_in = words.size() == 1 ? FindType(words[0]) : nullptr;
    if (built_in != nullptr && built_in->since <= kSinceBase) return;
    const Oid type = Resolve(words, [this](const Name& one) { return names_.FindType(one); });
    if (type != 0) Add("t", words, type);
  }

  void AddCall(const PgQuery__FuncCall& call) {
    const Name words = Words(COT_NODES(&call, funcname));
    const std::string& last = words.back();
    if (call.n_args > 0 && (last == "nextval" || last == "currval" || last == "setval"))
      AddSequence(call.args[0]);
    const auto is_old = [](const Function& one) { return one.since <= kSinceBase; };
    if (words.size() == 1 && std::ranges::any_of(FunctionsNamed(last), is_old)) return;
    const Oid function = Resolve(words, [this](const Name& one) -> Oid {
      for (const FunctionPtr& candidate : catalog_.FunctionsNamed(one.back())) {
        if (names_.MayMean(one, *candidate)) return candidate->oid();
      }
      return 0;
    });
    if (function != 0) Add("f", words, function);
  }

  void AddSequence(const Node* argument) {
    if (argument->node_case == COT_NODE(TYPE_CAST)) argument = argument->type_cast->arg;
    if (argument->node_case != COT_NODE(A_CONST) ||
        argument->a_const->val_case != PG_QUERY__A__CONST__VAL_SVAL) {
      return;
    }
    const std::string text = argument->a_const->sval->sval;
    const SqlResult<Name> words = SplitName(text);
    const Oid sequence = words ? ResolveRelation(*words) : 0;
    if (sequence == 0) return;
    catalog::Bindings::Literal& literal = *out_.add_literals();
    literal.set_type(type_oid::kRegclass);
    literal.set_text(text);
    literal.set_oid(sequence);
  }

  const std::vector<Oid> fallbacks_;
  const Catalog& catalog_;
  const CatalogNames& names_;
  catalog::Bindings out_;
};

}  // namespace

catalog::Bindings InferBindings(const std::string& expression, Oid schema, const Catalog& catalog,
                                const CatalogNames& names) {
  if (expression.empty()) return {};
  const SqlResult<Parsed> parsed = ParseExpression(expression);
  if (!parsed) return {};
  return BindingInference(schema, catalog, names).Of(*parsed->statement, 0);
}

void AddPossibleOverloads(const Node* root, Oid schema, const CatalogNames& names,
                          catalog::Bindings* out) {
  if (root == nullptr) return;
  // BETWEEN, CASE and their like use these without naming them.
  std::set<DottedName> written = {{"="}, {"<="}, {">="}};
  for (const ProtobufCMessage* const node : NodesBelow(*root)) {
    if (node->descriptor == &pg_query__func_call__descriptor)
      written.insert(
          DottedNameOf(COT_NODES(reinterpret_cast<const PgQuery__FuncCall*>(node), funcname)));
    if (node->descriptor == &pg_query__a__expr__descriptor)
      written.insert(DottedNameOf(COT_NODES(reinterpret_cast<const PgQuery__AExpr*>(node), name)));
  }
  for (const DottedName& words : written) {
    for (const FunctionPtr& one : names.objects().FunctionsNamed(words.back())) {
      const auto hides_it = [&](const Function& built_in) {
        return words.size() == 1 && built_in.since <= kSinceBase &&
               std::ranges::equal(built_in.arguments, one->arguments(), {}, {},
                                  &catalog::Argument::type);
      };
      const auto has_its_types = [&](const catalog::Bindings::Name& name) {
        const FunctionPtr other = names.objects().FindFunction(name.oid());
        return other != nullptr && std::ranges::equal(name.words(), words) &&
               std::ranges::equal(other->arguments(), one->arguments(), {},
                                  &catalog::Argument::type, &catalog::Argument::type);
      };
      const bool is_near =
          words.size() == 1 && (one->schema() == schema || one->schema() == kPublic);
      if ((!is_near && !names.MayMean(words, *one)) ||
          (!IsRoutine(*one) && one->extension() == 0) ||
          std::ranges::any_of(FunctionsNamed(words.back()), hides_it) ||
          std::ranges::any_of(out->names(), has_its_types)) {
        continue;
      }
      catalog::Bindings::Name& name = *out->add_names();
      name.set_kind("f");
      name.set_oid(one->oid());
      name.mutable_words()->Add(words.begin(), words.end());
    }
  }
}

catalog::Bindings QueryBindings(const Table& view, const Catalog& catalog,
                                const CatalogNames& names) {
  if (view.stored.has_bindings()) return view.stored.bindings();
  const SqlResult<Parsed> parsed = Parse(view.stored.query());
  if (!parsed || parsed->statement == nullptr) return {};
  return BindingInference(view.stored.schema(), catalog, names)
      .Of(*parsed->statement, view.stored.source());
}

}  // namespace coterie::sql
