coterie_library(coterie_sql_logical
  SOURCES equivalence.cc expressions.cc node.cc properties.cc session_effects.cc table_tree.cc
  DEPS coterie_sql_expr coterie_txn)
