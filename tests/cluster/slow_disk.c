// Simulates a disk on which each sync takes 400 ms.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static void wait_for_disk(void) {
    struct timespec left = {.tv_sec = 0, .tv_nsec = 400000000};
    while (nanosleep(&left, &left) != 0) {}
}

int fsync(int file) {
    wait_for_disk();
    return (int)syscall(SYS_fsync, file);
}

int fdatasync(int file) {
    wait_for_disk();
    return (int)syscall(SYS_fdatasync, file);
}
