/* Delays every sync by SYNC_MS milliseconds, and appends a byte to the file SYNC_TALLY for each sync on the main thread. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static void delay(void) {
  if (syscall(SYS_gettid) == getpid()) {
    int tally = open(getenv("SYNC_TALLY"), O_WRONLY | O_APPEND);
    if (write(tally, ".", 1) != 1) abort();
    close(tally);
  }
  int ms = atoi(getenv("SYNC_MS"));
  if (ms > 0) usleep(1000 * ms);
}

int fsync(int fd) { delay(); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { delay(); return syscall(SYS_fdatasync, fd); }
int msync(void *at, size_t bytes, int flags) { delay(); return syscall(SYS_msync, at, bytes, flags); }
