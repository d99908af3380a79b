// Package compute computes nodes of a job's steps. It prepares the examples of
// a node's micro-batches, in parallel with the arithmetic if a core is free,
// and runs the network on them.
//
// A node's gradient and sums are deterministic: they are bit-identical on every
// machine, with any number of goroutines and after any earlier computation.
// Workers compute their partials with this package, and verification repeats
// steps with it to compare them with the record. The package knows no protocol
// and keeps no state of the job. Kept is its feature cache for the outputs of
// frozen first layers.
//
// # Loading data
//
// feed.go is the data loader. Its schedule is the nodes that the worker computes next; in other
// packages that word means the learning rate's. It announces the examples of the next steps to a
// stream (prefetch.go), or prefetches the next window of shards. If no core is free, package nn
// calls Batch.Ready on the thread that needs the examples, so that they are in its cache.
//
// # Local SGD
//
// A round of local SGD is one step of the chain (round.go). Each micro-batch is a model replica
// that returns its change of the weights in place of a gradient. Unlike in DiLoCo, the inner
// optimizer starts at zero in each round. So a round is a pure function, any worker can compute it,
// and only one vector travels.
//
// # Simulated computation
//
// simulated.go and speeds.go sleep instead of computing. simulated_backward.go says when a layer's
// gradient is final. simulated_clock.go and worker/simulated.go keep a simulated machine's own
// time.
package compute
