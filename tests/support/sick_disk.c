// Delays the reads and writes below a folder. The file $SICK_DISK has the milliseconds and the folder. Deleting it heals the disk.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { STEP_MS = 50, PATH_LEN = 1024 };

static long delay_ms(const char *path) {
    FILE *setting = fopen(getenv("SICK_DISK"), "re");
    if (!setting) return 0;
    long delay = 0;
    char folder[PATH_LEN];
    int found = fscanf(setting, "%ld %1023[^\n]", &delay, folder);
    fclose(setting);
    return found == 2 && strncmp(path, folder, strlen(folder)) == 0 ? delay : 0;
}

static void wait_for_path(const char *path) {
    for (long waited = 0; waited < delay_ms(path); waited += STEP_MS) usleep(STEP_MS * 1000);
}

static void wait_for_file(int file) {
    char link[32];
    char path[PATH_LEN] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (readlink(link, path, sizeof path - 1) > 0) wait_for_path(path);
}

ssize_t pread64(int file, void *bytes, size_t len, off64_t offset) {
    wait_for_file(file);
    return syscall(SYS_pread64, file, bytes, len, offset);
}

ssize_t pwrite64(int file, const void *bytes, size_t len, off64_t offset) {
    wait_for_file(file);
    return syscall(SYS_pwrite64, file, bytes, len, offset);
}

int fsync(int file) {
    wait_for_file(file);
    return (int)syscall(SYS_fsync, file);
}

int fdatasync(int file) {
    wait_for_file(file);
    return (int)syscall(SYS_fdatasync, file);
}

int mkdir(const char *path, mode_t mode) {
    wait_for_path(path);
    return (int)syscall(SYS_mkdirat, AT_FDCWD, path, mode);
}
