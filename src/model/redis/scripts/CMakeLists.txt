# The variant of Lua that raises its errors as C++ exceptions: objects on the way are destroyed. Static: nothing more to install where it
# runs.
find_path(LUA51_INCLUDE lua.hpp PATH_SUFFIXES lua5.1 REQUIRED)
find_library(LUA51_LIBRARY NAMES liblua5.1-c++.a REQUIRED)
find_library(LUA51_BITOP_LIBRARY NAMES liblua5.1-bitop.a REQUIRED)

coterie_library(coterie_model_redis_scripts
  SOURCES bits.cc costs.cc execution.cc functions.cc interpreter.cc json_decode.cc json_encode.cc machine.cc msgpack.cc pattern.cc
          redis_library.cc replies.cc sandbox.cc script_text.cc string_table.cc strings.cc struct.cc
  DEPS coterie_model_redis_words coterie_base fmt::fmt xxhash)
target_include_directories(coterie_model_redis_scripts SYSTEM PRIVATE ${LUA51_INCLUDE})
target_link_libraries(coterie_model_redis_scripts PRIVATE ${LUA51_BITOP_LIBRARY} ${LUA51_LIBRARY})
# See string_table.h.
target_link_libraries(coterie_model_redis_scripts PRIVATE -Wl,--wrap=_Z12luaS_newlstrP9lua_StatePKcm)
coterie_test(model_redis_scripts_test SOURCES interpreter_test.cc libraries_test.cc string_table_test.cc DEPS coterie_model_redis_scripts)
coterie_test_includes(model_redis_scripts_test ${LUA51_INCLUDE})
coterie_fuzz(model_redis_scripts_fuzz SOURCES scripts_fuzz.cc DEPS coterie_model_redis_scripts)
