#pragma once

#include <memory>
#include <utility>

#include "sql/state/session_state.h"

namespace coterie::sql {

/// Of a column, a check, an index or a view; null: it has none, as in version 9.
template <class Definition>
const catalog::Bindings* BindingsOf(const Definition& definition) {
  return definition.has_bindings() ? &definition.bindings() : nullptr;
}

/// Decides how the Binders that are created during its life resolve names. Scopes nest, and the
/// innermost counts. It must not live across a suspension.
class BindingScope {
 public:
  /// As when a stored definition was created; `bound` null: along the session's search_path.
  BindingScope(SessionState& session, const catalog::Bindings* bound)
      : BindingScope(session, bound == nullptr ? nullptr
                                               : CatalogNames::Replaying(session.catalog, *bound)) {
  }
  /// Along search_path, and adds what each name means to `out`.
  static BindingScope Recording(SessionState& session, catalog::Bindings* out) {
    const auto names = CatalogNames::Recording(session.catalog, session.SearchPath(), out);
    names->rules = session.names().rules;
    out->set_exact_names(true);
    return {session, names};
  }
  BindingScope(const BindingScope&) = delete;
  BindingScope& operator=(const BindingScope&) = delete;
  ~BindingScope() { session_.scoped_names = std::move(outer_); }

 private:
  BindingScope(SessionState& session, const std::shared_ptr<CatalogNames>& names)
      : session_(session), outer_(std::exchange(session.scoped_names, names)) {
    if (names != nullptr) names->roles = &session.roles;
  }

  SessionState& session_;
  std::shared_ptr<const CatalogNames> outer_;
};

}  // namespace coterie::sql
