/* Preloaded into a program of a test: the name service takes 700 ms for slow.example, and for ever for silent.example. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

typedef int look_up(const char *, const char *, const struct addrinfo *, struct addrinfo **);

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found)
{
    while (name && strcmp(name, "silent.example") == 0)
        pause();
    if (name && strcmp(name, "slow.example") == 0) {
        usleep(700 * 1000);
        name = "127.0.0.1";
    }
    return ((look_up *)dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, found);
}
