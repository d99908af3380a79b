// Package selection chooses which of a job's workers compute, and which wait as
// spares. More workers are not always faster, because each adds gradient
// traffic. Gradients are summed in a fixed tree, so the choice changes how long
// a step takes, and never its result.
//
// The method resembles congestion control: a cost model proposes a set of
// workers, a trial over real training steps decides, and measurements expire. A
// trial tests a whole set of workers, because speedups come in jumps: with four
// micro-batches, a third worker helps only together with a fourth. Each worker
// has one [Role], as each follower has one state in the tracker of etcd's raft.
//
// The package uses these terms:
//
//   - The baseline is the measured step time of the active workers. A trial is
//     compared with the baseline.
//   - The selected workers are those that should compute: the active ones, and
//     those on trial.
//   - A spare retry is a periodic trial that adds spare workers, to measure
//     their speeds again.
//   - An exploration is a trial of a set that is not predicted to win, in case
//     the cost model is wrong.
//
// The main type is [WorkerSelector]. It has no clock and sends nothing: package
// protocol reports the workers to [WorkerSelector.Update], and each step to
// [WorkerSelector.ObserveStep]. Start reading at selector.go.
//
//   - selector.go has the roles. It admits new workers, and replaces lost ones.
//   - window.go averages step times into measurements.
//   - trial.go starts and judges trials.
//   - budget.go limits the time that trials cost.
//   - propose.go chooses the next set of workers to try.
//   - summary.go describes the result to users.
//
// The simulations in ps/protocol exercise this package, and ps/selection_test.go
// has unit tests:
//
//	go test ./ps -run 'SomeWorkerAlwaysComputes|AWorkerReturnsOnce'
package selection
