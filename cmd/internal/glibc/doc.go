// Package glibc keeps the C library within `ulimit -d` and `ulimit -v`. A program imports it for
// that effect, which only a static build does not need.
//
// A plain `go build` links the C library if the machine has a C compiler, and Go then starts its
// threads with pthread_create. Each gets a stack of `ulimit -s` bytes, often 8 MiB and on some
// batch systems gigabytes. Up to eight threads a core also get a malloc arena of 64 MiB. Go uses
// almost none of that, but the limits count addresses, and Go dies if it cannot start a thread.
//
// Go starts its first threads before any Go code runs, so the remedy is a constructor in C. That
// makes the system's linker link every program that imports this package, which is slower. So
// only the two main packages import it.
//
// A build without cgo links the C library too, to load a GPU's driver, unless it has the tag static.
// It has no constructor, and makes the same calls in an init function. So its first few threads keep
// stacks of `ulimit -s` bytes.
package glibc
