/* Preloaded into a program of a test: the name service takes 700 ms for slow.example, and for ever for silent.example.
 * two.example has the addresses 127.0.0.1 and 127.0.0.2. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

typedef int look_up(const char *, const char *, const struct addrinfo *, struct addrinfo **);

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found)
{
    look_up *real = (look_up *)dlsym(RTLD_NEXT, "getaddrinfo");
    if (name && strcmp(name, "two.example") == 0) {
        int error = real("127.0.0.1", service, hints, found);
        return error ? error : real("127.0.0.2", service, hints, &(*found)->ai_next);
    }
    while (name && strcmp(name, "silent.example") == 0)
        pause();
    if (name && strcmp(name, "slow.example") == 0) {
        usleep(700 * 1000);
        name = "127.0.0.1";
    }
    return real(name, service, hints, found);
}
