//go:build long

// Package lifetime lets a cluster with tokens live through random events, such as lost folders, new
// addresses and restores. Three coordinators, a worker and some people's commands are real processes.
//
// The test's operator restarts processes with their usual lines. To mend anything else, it runs only
// commands that the programs have printed. After each event there must be one cluster, every job must
// have its owner, revoked keys and tokens must be refused, and doctor must agree. One job runs through
// all events, and must end with the digest of `train`.
//
// A seed fixes the events, but not their timing. `make lifetime` runs 200 seeds, and
// `make lifetime FIRST=17 SEEDS=1` repeats one.
package lifetime
