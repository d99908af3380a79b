// Package ledger stores the history of a job on a replica's disk: one row for each committed step, in an
// append-only file. Start reading at Ledger in ledger.go, and at chainVerifier in chain.go.
//
// A ledger returns exactly the rows that were appended. Each row has a checksum, and two hash chains link
// the rows (Haber and Stornetta, "How to time-stamp a digital document", 1991):
//
//   - The result chain c(t) hashes the gradients of all steps before step t. It is the same in every run
//     of a recipe.
//   - The record chain also covers the loss sums, the times, and which worker computed which
//     micro-batches. It advances once for each Raft entry, and an entry may commit several steps.
//
// A crash can damage the last rows if they were not synced. Open removes these rows, and the replica
// appends them again from the Raft log or from another replica. Rows can be read while others are
// appended, but only one process may append.
//
// # Evaluations
//
// An evaluation is a step with its own row, so the ledger shows which parameters were evaluated. A job that
// uses all its examples for cross-validation folds still ends each epoch with such a step, but the step is
// blank: it has no metrics.
//
// Metrics that are not sums over the examples are outside the hash chains, because older releases must
// still compute the same chains. The leader computes these metrics from each example's prediction, and
// `job verify` recomputes them. The Raft log decides at submission whether a job has them.
//
// A job's best-epoch status (api.Standing) names its best epoch so far, and says whether the job stops
// early. The status is a function of the rows (best_epoch.go). Package control computes it from committed
// rows, and package protocol from the rows in memory, so no step waits for a commit.
package ledger
