// Package selection chooses which of a job's workers compute. The sum's tree is fixed, so the choice
// changes how long a step takes, and never its result.
//
// It works as congestion control does: an estimate proposes, a trial of real steps decides, and what was
// measured expires. The unit of a trial is a set of workers, because gains come in jumps: with four
// micro-batches, a third worker helps only together with a fourth. Each worker has one Role, as each
// follower has one state in the tracker of etcd's raft.
//
//   - selector.go has the roles. It admits new workers, and replaces lost ones.
//   - trial.go measures steps, and begins and judges trials.
//   - propose.go finds the next set to try.
//   - summary.go describes the result.
//
// A Selector has no clock and sends nothing. Package protocol tells it of workers and steps.
package selection
