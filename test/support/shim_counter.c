#include "shim_counter.h"

#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

static _Atomic uint64_t* counter;

__attribute__((constructor)) static void MapCounter(void) {
  char path[4096];
  snprintf(path, sizeof path, "%s/%d", getenv("SHIM_COUNTERS"), getpid());
  const int fd = open(path, O_CREAT | O_RDWR, 0600);
  if (fd < 0 || ftruncate(fd, sizeof *counter) != 0) abort();
  void* const mapped = mmap(NULL, sizeof *counter, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (mapped == MAP_FAILED) abort();
  close(fd);
  counter = mapped;
}

// Other libraries cause calls before MapCounter has run.
void Count(unsigned long amount) {
  if (counter != NULL) *counter += amount;
}
