coterie_library(coterie_node_access SOURCES access_control.cc access_key.cc logins.cc user_limits.cc
  DEPS coterie_access coterie_node_control coterie_security coterie_runtime)
