// A preloaded library that makes every sync hang for as long as the file in HUNG_DISK exists.
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int sync_late(long call, int file) {
    while (access(getenv("HUNG_DISK"), F_OK) == 0) usleep(10000);
    return syscall(call, file);
}

int fsync(int file) { return sync_late(SYS_fsync, file); }
int fdatasync(int file) { return sync_late(SYS_fdatasync, file); }
