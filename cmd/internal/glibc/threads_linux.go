package glibc

/*
#define _GNU_SOURCE
#include <malloc.h>
#include <pthread.h>
#include <sys/resource.h>

#ifdef __GLIBC__ // musl has small stacks and no arenas

// Goroutines have their own stacks. This one serves Go's scheduler and the lookup of hosts and
// users, and is twice as large as musl's.
enum { stack_bytes = 256 << 10 };

static int is_limited(int resource) {
	struct rlimit limit;
	return getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
}

// If a call fails, the default stays.
__attribute__((constructor)) static void shrink_threads(void) {
	if (!is_limited(RLIMIT_DATA) && !is_limited(RLIMIT_AS)) {
		return;
	}
	mallopt(M_ARENA_MAX, 1);
	pthread_attr_t attributes;
	if (pthread_attr_init(&attributes) == 0) {
		pthread_attr_setstacksize(&attributes, stack_bytes);
		pthread_setattr_default_np(&attributes);
		pthread_attr_destroy(&attributes);
	}
}

#endif
*/
import "C"
