/* LD_PRELOAD library that skews the wall clock. The first eight bytes of the file MICROTOME_CLOCK hold the offset in
 * nanoseconds. Monotonic clocks are not affected. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static int (*real)(clockid_t, struct timespec *);
static volatile const int64_t *wrong_ns;

__attribute__((constructor)) static void begin(void) {
    real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    const char *path = getenv("MICROTOME_CLOCK");
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0) return;
    void *page = mmap(NULL, sizeof *wrong_ns, PROT_READ, MAP_SHARED, fd, 0);
    if (page != MAP_FAILED) wrong_ns = page;
    close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int done = real(clock, time);
    if (done == 0 && wrong_ns && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
        const int64_t second = 1000000000;
        int64_t ns = time->tv_sec * second + time->tv_nsec + *wrong_ns;
        time->tv_sec = ns / second;
        time->tv_nsec = ns % second;
    }
    return done;
}
