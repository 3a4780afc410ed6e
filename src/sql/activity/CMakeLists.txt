coterie_library(coterie_sql_activity
  SOURCES combine.cc lock_views.cc server_information.cc session_views.cc signals.cc sizes.cc statement_views.cc survey.cc
          transaction_functions.cc usage_views.cc
  DEPS coterie_sql_system)
