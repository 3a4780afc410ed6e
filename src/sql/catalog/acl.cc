#include "sql/catalog/acl.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>
#include <vector>

#include "base/status.h"
#include "sql/catalog/names.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

catalog::AclItem MakeAclItem(RoleId grantee, RoleId grantor, HeldPrivileges held) {
  catalog::AclItem item;
  item.set_grantee(grantee);
  item.set_grantor(grantor);
  item.set_privileges(held.privileges);
  item.set_grantable(held.grantable);
  return item;
}

/// Takes privileges and grant options from one item. Returns the options that it had of those.
Privileges TakeFromAclItem(RoleId grantee, RoleId grantor, HeldPrivileges taken,
                           catalog::Acl* acl) {
  auto& items = *acl->mutable_items();
  const auto item = std::ranges::find_if(items, [&](const catalog::AclItem& one) {
    return one.grantee() == grantee && one.grantor() == grantor;
  });
  if (item == items.end()) return 0;
  const Privileges lost = item->grantable() & taken.grantable;
  item->set_privileges(item->privileges() & ~taken.privileges);
  item->set_grantable(item->grantable() & ~taken.grantable);
  if (item->privileges() == 0) items.erase(item);
  return lost;
}

/// Revokes what `role` has passed on with grant options that it no longer has, and so on. Returns
/// whether there was anything.
bool RevokeDependents(RoleId role, Privileges lost_options, RoleId owner, const RoleSetOf& roles_of,
                      catalog::Acl* acl) {
  bool any = false;
  std::vector<std::pair<RoleId, Privileges>> pending = {{role, lost_options}};
  while (!pending.empty()) {
    auto [grantor, lost] = pending.back();
    pending.pop_back();
    if (lost != 0) lost &= ~HeldBy(roles_of(grantor), *acl, owner).grantable;
    if (lost == 0) continue;
    const catalog::Acl before = *acl;
    for (const catalog::AclItem& item : before.items()) {
      if (item.grantor() != grantor || (item.privileges() & lost) == 0) continue;
      any = true;
      pending.emplace_back(item.grantee(),
                           TakeFromAclItem(item.grantee(), grantor, {lost, lost}, acl));
    }
  }
  return any;
}

/// Whether the grantor would still have the options if the grantee had none.
bool HasOwnGrantOptions(const AclEdit& edit, RoleId owner, const RoleSetOf& roles_of,
                        const catalog::Acl& acl) {
  catalog::Acl without = acl;
  Privileges lost = 0;
  for (const catalog::AclItem& item : acl.items()) {
    if (item.grantee() == edit.grantee)
      lost |= TakeFromAclItem(item.grantee(), item.grantor(), {0, item.grantable()}, &without);
  }
  const Privileges had = HeldBy(roles_of(edit.grantor), acl, owner).grantable & edit.privileges;
  RevokeDependents(edit.grantee, lost, owner, roles_of, &without);
  return (had & ~HeldBy(roles_of(edit.grantor), without, owner).grantable) == 0;
}

std::string AclRoleText(std::string_view name) {
  const auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
  if (std::ranges::all_of(name, is_plain)) return std::string(name);
  std::string out = "\"";
  for (const char c : name) out.append(c == '"' ? 2 : 1, c);
  return out + '"';
}

/// Removes a role's name from the front of `text`.
std::string TakeAclRole(std::string_view* text) {
  std::string out;
  for (bool quoted = false; !text->empty(); text->remove_prefix(1)) {
    const char c = text->front();
    if (!quoted && c == '=') break;
    if (c != '"') {
      out += c;
    } else if (quoted && text->starts_with("\"\"")) {
      out += c;
      text->remove_prefix(1);
    } else {
      quoted = !quoted;
    }
  }
  return out;
}

}  // namespace

Privileges AllPrivilegesOf(AclKind kind) {
  switch (kind) {
    case AclKind::kTable:
      return privilege::kAll;
    case AclKind::kSequence:
      return privilege::kOfSequence;
    case AclKind::kColumn:
      return privilege::kOfColumn;
    case AclKind::kRoutine:
      return privilege::kExecute;
    case AclKind::kSchema:
      return privilege::kUsage | privilege::kCreate;
    case AclKind::kDatabase:
      return privilege::kCreate | privilege::kTemporaryTables | privilege::kConnect;
    default:
      return privilege::kUsage;
  }
}

Privileges PublicPrivilegesOf(AclKind kind) {
  if (kind == AclKind::kDatabase) return privilege::kTemporaryTables | privilege::kConnect;
  const bool open =
      kind == AclKind::kRoutine || kind == AclKind::kType || kind == AclKind::kLanguage;
  return open ? AllPrivilegesOf(kind) : 0;
}

catalog::Acl DefaultAclOf(AclKind kind, RoleId owner) {
  catalog::Acl acl;
  if (kind == AclKind::kColumn) return acl;
  MergeAclItem(MakeAclItem(kPublicRoleId, owner, {PublicPrivilegesOf(kind), 0}), &acl);
  MergeAclItem(MakeAclItem(owner, owner, {AllPrivilegesOf(kind), 0}), &acl);
  return acl;
}

catalog::Security Explicit(catalog::Security security, AclKind kind) {
  security.set_owner(OwnerOf(security));
  if (!security.has_acl()) *security.mutable_acl() = DefaultAclOf(kind, security.owner());
  return security;
}

HeldPrivileges HeldBy(const RoleSet& roles, const catalog::Acl& acl, RoleId owner) {
  HeldPrivileges held{.grantable = roles.contains(owner) ? ~Privileges{0} : 0};
  for (const catalog::AclItem& item : acl.items()) {
    if (roles.contains(item.grantee())) held |= {item.privileges(), item.grantable()};
  }
  return held;
}

HeldPrivileges HeldBy(const RoleSet& roles, const catalog::Security& security, AclKind kind) {
  if (security.has_acl()) return HeldBy(roles, security.acl(), OwnerOf(security));
  if (roles.contains(OwnerOf(security))) return {AllPrivilegesOf(kind), AllPrivilegesOf(kind)};
  return {.privileges = roles.contains(kPublicRoleId) ? PublicPrivilegesOf(kind) : 0};
}

SqlStatus EditAcl(const AclEdit& edit, RoleId owner, const RoleSetOf& roles_of, catalog::Acl* acl) {
  if (edit.is_grant) {
    if (edit.grant_option && edit.grantee == kPublicRoleId)
      return Refuse("0LP01", "grant options can only be granted to roles");
    if (edit.grant_option && edit.grantor != owner &&
        !HasOwnGrantOptions(edit, owner, roles_of, *acl)) {
      return Refuse("0LP01", "grant options cannot be granted back to your own grantor");
    }
    const HeldPrivileges added = {edit.privileges, edit.grant_option ? edit.privileges : 0};
    MergeAclItem(MakeAclItem(edit.grantee, edit.grantor, added), acl);
    return {};
  }
  const HeldPrivileges taken = {edit.grant_option ? 0 : edit.privileges, edit.privileges};
  const Privileges lost = TakeFromAclItem(edit.grantee, edit.grantor, taken, acl);
  if (!RevokeDependents(edit.grantee, lost, owner, roles_of, acl) || edit.cascade) return {};
  SqlError error{.state = "2BP01", .message = "dependent privileges exist"};
  error.hint = "Use CASCADE to revoke them too.";
  return std::unexpected(std::move(error));
}

void MergeAclItem(const catalog::AclItem& item, catalog::Acl* acl) {
  if (item.privileges() == 0) return;
  for (catalog::AclItem& one : *acl->mutable_items()) {
    if (one.grantee() != item.grantee() || one.grantor() != item.grantor()) continue;
    one.set_privileges(one.privileges() | item.privileges());
    one.set_grantable(one.grantable() | item.grantable());
    return;
  }
  *acl->add_items() = item;
}

void ReplaceAclRole(RoleId from, RoleId to, catalog::Acl* acl) {
  catalog::Acl out;
  for (catalog::AclItem item : acl->items()) {
    if (item.grantee() == from) item.set_grantee(to);
    if (item.grantor() == from) item.set_grantor(to);
    MergeAclItem(item, &out);
  }
  *acl = std::move(out);
}

void ReplayAclChange(const catalog::Acl& before, const catalog::Acl& after, catalog::Acl* acl) {
  const auto beyond = [](const catalog::AclItem& item, const catalog::Acl& other) {
    HeldPrivileges out = {item.privileges(), item.grantable()};
    for (const catalog::AclItem& one : other.items()) {
      if (one.grantee() != item.grantee() || one.grantor() != item.grantor()) continue;
      out = {out.privileges & ~one.privileges(), out.grantable & ~one.grantable()};
    }
    return out;
  };
  for (const catalog::AclItem& item : before.items())
    TakeFromAclItem(item.grantee(), item.grantor(), beyond(item, after), acl);
  for (const catalog::AclItem& item : after.items()) {
    HeldPrivileges added = beyond(item, before);
    added.privileges |= added.grantable;
    MergeAclItem(MakeAclItem(item.grantee(), item.grantor(), added), acl);
  }
}

bool IsSameAcl(const catalog::Acl& a, const catalog::Acl& b) {
  return std::ranges::is_permutation(
      a.items(), b.items(), [](const catalog::AclItem& one, const catalog::AclItem& other) {
        return one.grantee() == other.grantee() && one.grantor() == other.grantor() &&
               one.privileges() == other.privileges() && one.grantable() == other.grantable();
      });
}

std::string AclItemText(std::string_view grantee, HeldPrivileges held, std::string_view grantor) {
  std::string letters;
  for (std::size_t bit = 0; bit < privilege::kLetters.size(); ++bit) {
    if ((held.privileges & (1U << bit)) == 0) continue;
    letters += privilege::kLetters[bit];
    if ((held.grantable & (1U << bit)) != 0) letters += '*';
  }
  return fmt::format("{}={}/{}", AclRoleText(grantee), letters, AclRoleText(grantor));
}

SqlResult<ParsedAclItem> ParseAclItem(std::string_view text) {
  ParsedAclItem out{.grantee = TakeAclRole(&text), .held = {}, .grantor = {}};
  if (text.empty()) return Refuse("22P02", "missing \"=\" sign");
  Privileges last = 0;
  for (text.remove_prefix(1); !text.empty() && text.front() != '/'; text.remove_prefix(1)) {
    const std::size_t bit = privilege::kLetters.find(text.front());
    if (text.front() == '*') {
      out.held.grantable |= last;
    } else if (bit == std::string_view::npos) {
      return Refuse("22P02", fmt::format("invalid mode character: must be one of \"{}\"",
                                         privilege::kLetters));
    } else {
      last = 1U << bit;
      out.held.privileges |= last;
    }
  }
  if (!text.empty()) text.remove_prefix(1);
  out.grantor = TakeAclRole(&text);
  if (out.grantor.empty()) return Refuse("22P02", "a name must follow the \"/\" sign");
  return out;
}

SqlResult<std::vector<Row>> ExplodeAcl(const Array& items, const ObjectNames& names) {
  constexpr Oid kRegroleType = 4096;
  const auto oid_of = [&names](const std::string& role) -> SqlResult<Oid> {
    return role.empty() ? SqlResult<Oid>(kPublicRoleId) : names.Find(kRegroleType, Quoted(role));
  };
  std::vector<Row> out;
  for (const Datum& text : items.elements) {
    if (text.is_null()) return Refuse("22004", "ACL arrays must not contain null values");
    COT_ASSIGN(const ParsedAclItem item, ParseAclItem(text.text()));
    COT_ASSIGN(const Oid grantor, oid_of(item.grantor));
    COT_ASSIGN(const Oid grantee, oid_of(item.grantee));
    for (std::size_t bit = 0; bit < privilege::kWords.size(); ++bit) {
      if ((item.held.privileges & (1U << bit)) == 0) continue;
      out.push_back({Datum(std::int64_t{grantor}), Datum(std::int64_t{grantee}),
                     Datum::Text(ToUpper(privilege::kWords[bit])),
                     Datum((item.held.grantable & (1U << bit)) != 0)});
    }
  }
  return out;
}

}  // namespace coterie::sql
