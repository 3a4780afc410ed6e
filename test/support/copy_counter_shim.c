// Preloaded into a process, it adds the bytes of each call of memcpy and memmove to a 64-bit
// counter in the file $COPY_COUNTERS/PID. Copies that the compiler inlines are small, and missed.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

typedef void* Move(void*, const void*, size_t);

static _Atomic uint64_t* copied;
static Move* library_move;

__attribute__((constructor)) static void MapCounter(void) {
  char path[4096];
  snprintf(path, sizeof path, "%s/%d", getenv("COPY_COUNTERS"), getpid());
  const int fd = open(path, O_CREAT | O_RDWR, 0600);
  if (fd < 0 || ftruncate(fd, sizeof *copied) != 0) abort();
  void* const mapped = mmap(NULL, sizeof *copied, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (mapped == MAP_FAILED) abort();
  close(fd);
  copied = mapped;
}

// Other libraries call it before MapCounter has run.
void* memmove(void* to, const void* from, size_t bytes) {
  if (library_move == NULL) library_move = (Move*)dlsym(RTLD_NEXT, "memmove");
  if (copied != NULL) *copied += bytes;
  return library_move(to, from, bytes);
}

void* memcpy(void*, const void*, size_t) __attribute__((alias("memmove")));
