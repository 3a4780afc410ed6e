coterie_library(coterie_sql_plpgsql
  SOURCES assignment.cc binding.cc compiler.cc conditions.cc control.cc declarations.cc interpreter.cc messages.cc plpgsql.cc program.cc
          queries.cc session_cache.cc statements.cc tokens.cc
  DEPS coterie_sql_run)
