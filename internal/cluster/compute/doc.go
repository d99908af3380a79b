// Package compute runs the forward and backward passes of a job. Its unit of work is a block
// (tree.Node): an aligned range of the micro-batches of one step. For each block, a Computer loads the
// examples, runs the network, and returns the partial gradient and the loss sums.
//
// The result of a block is deterministic. It is bit-identical on every host, with any number of
// goroutines and after any earlier computation. Workers compute their partial gradients with this
// package, and `job verify` uses it to repeat steps and compare them with the ledger. The package
// knows no protocol, and the caller owns the parameters.
//
// Start reading at Computer.Schedule and Computer.ComputeBlock in compute.go.
//
// # Loading data
//
// The dataLoader (loader.go) decodes and augments examples in loader batches. A loader batch is a whole
// block in training, and a part of a block in an evaluation or in local SGD. In this package, the
// schedule is the list of loader batches that the worker computes next, not the learning rate's.
//
// If the examples are streamed, the data loader announces those of the stage's next steps to a Prefetcher
// (prefetch.go). If shards are loaded lazily, it prefetches the next shuffle window of shards. It
// prepares the next batch in the background if a core is free. Otherwise package nn calls
// nn.Batch.Ready on the thread that needs the examples, so that they are in that core's CPU cache.
//
// # Frozen layers and teachers
//
// If the first layers of a network are frozen, their outputs (features) are the same in each epoch. A
// FeatureCache (cache.go) keeps these features in memory, and a step then starts at the cut (nn.Cut)
// behind the frozen layers (features.go). SharedFeatures (extract.go) lets the workers of a cluster
// compute each example's features only once. In knowledge distillation, the teacher's logits are cached
// and shared in the same way (teacher.go).
//
// # Local SGD
//
// A round of local SGD counts as one step of the job (local_sgd.go). Each micro-batch is a model replica
// that returns its change of the weights in place of a gradient. Unlike in DiLoCo, the state of the inner
// optimizer starts at zero in each round. So a round is a pure function, any worker can compute it,
// and only one vector is sent.
//
// # Simulated computation
//
// To benchmark a large cluster on a few cores, a Computer can sleep instead of computing. simulated.go
// replaces whole steps, and simulated_images.go replaces only the work on images. simulated_backward.go
// estimates when each layer's gradient becomes final. simulated_clock.go corrects the sleeps for the time
// that the process waits for a core.
package compute
