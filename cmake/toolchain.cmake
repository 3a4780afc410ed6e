# The programs that the build runs, in the versions that docs/building.md requires.

# clang compiles against the standard library of the GCC that `g++` names. By itself it would look only below /usr.
find_program(GXX g++ REQUIRED)
execute_process(COMMAND ${GXX} -dumpfullversion OUTPUT_VARIABLE GXX_VERSION OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
if(GXX_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "Coterie needs GCC 16 or later, but ${GXX} is version ${GXX_VERSION}. See docs/building.md.")
endif()
execute_process(COMMAND ${GXX} -print-libgcc-file-name OUTPUT_VARIABLE libgcc OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
file(REAL_PATH ${libgcc} libgcc)
cmake_path(GET libgcc PARENT_PATH gcc_directory)
add_compile_options(--gcc-install-dir=${gcc_directory})
add_link_options(--gcc-install-dir=${gcc_directory})

# The build's own scripts need only the standard library. Tests run in the environment that tools/install-packages.sh creates.
set(COTERIE_TEST_PYTHON ${CMAKE_SOURCE_DIR}/build/tools/python/bin/python)
find_program(COTERIE_PYTHON python3 REQUIRED)
