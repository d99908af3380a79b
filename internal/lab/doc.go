// Package lab is the harness for measuring speed. The commands of `coordinator bench` parse flags and
// print its results, and test/bench makes tables from the same results.
//
// All measurements time their work with timing.go, and follow jobs with jobs.go. A result is the median of
// several samples, with the lowest and the highest one, because a single sample means little on a shared
// machine (Hoefler and Belli, "Scientific benchmarking of parallel computing systems", 2015).
//
//   - [Step], [Infer] and [Kernels] (speed_*.go) measure a worker's training step, inference, and each
//     layer beside the machine's limits. FLOP counts are those of the direct algorithm, except in a [Limit].
//   - [Cores] and [CoresOfWholeRun] (cores*.go) measure or estimate what more threads gain.
//   - [Scaling] and [ToAccuracy] (scaling*.go) measure what more workers gain.
//
// Package local starts clusters of processes on this machine, and package chaos injects faults into them.
package lab
