// Package ledger stores the record of a job on a replica's disk: one row for each committed
// step, in an append-only file.
//
// It returns exactly the rows that were appended. Each row has a checksum, and two hash chains
// link the rows (Haber and Stornetta, "How to time-stamp a digital document", 1991). The
// result chain is the same in every run of a recipe. The record chain also covers which
// workers computed what. A crash can damage the last rows that were not synced. Open then
// removes them, and they are appended again from Raft or from another replica. Rows can be
// read while others are appended, but only one process may append.
//
// # Evaluations
//
// Evaluations are steps of the chain, so the record says which state was measured. A job with all
// its examples in folds keeps that step, which ends each epoch, but the step is blank: it has no
// figures.
//
// Metrics that are not sums are outside the hash chains, because released programs must still
// compute the same chains. The leader computes them from each example's prediction, and `job
// verify` recomputes them. Raft's log decides at submission whether a job has these metrics.
//
// A job's standing (api.Standing) is its best epoch so far, and whether it stops early. It follows
// from the rows (best_epoch.go). Package control passes in the committed rows, and package protocol
// the rows in memory, so no step waits for a commit.
package ledger
