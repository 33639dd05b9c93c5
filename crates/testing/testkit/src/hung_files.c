/* Preloaded into a program of a test: opening or replacing FILE blocks for as long as FILE.hangs exists, as on a network
   file system whose server is gone. A real one needs a mount, and leaves processes that cannot be killed.
   Replacing FILE fails as on a full disk for as long as FILE.full exists. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

static void hang(const char *path)
{
    char marker[PATH_MAX];
    snprintf(marker, sizeof marker, "%s.hangs", path);
    while (access(marker, F_OK) == 0)
        usleep(20 * 1000);
}

int rename(const char *from, const char *to)
{
    char marker[PATH_MAX];
    snprintf(marker, sizeof marker, "%s.full", to);
    if (access(marker, F_OK) == 0) {
        errno = ENOSPC;
        return -1;
    }
    hang(to);
    return ((int (*)(const char *, const char *))dlsym(RTLD_NEXT, "rename"))(from, to);
}

int open64(const char *path, int flags, unsigned mode)
{
    hang(path);
    return ((int (*)(const char *, int, ...))dlsym(RTLD_NEXT, "open64"))(path, flags, mode);
}
