package protocol

import (
	"convoy/api"
	"convoy/cluster/state"
	"convoy/ps/allocator"
)

// rules switches off rules of the protocol, one for each field. Only tests of this package
// can do that. They show that the simulation finds the damage, and so what each rule is for.
type rules struct {
	noReceipt       bool // a gradient is published even if no majority holds the one before
	noAdoption      bool // a new leader continues from its own state
	noMajority      bool // steps are proposed that only the leader may hold
	noTerms         bool // an old leader looks like a new one
	anyChain        bool // results are accepted whatever state they were computed with
	countTwice      bool // a result that arrives twice is added twice
	zeros           bool // a micro-batch without examples counts as a gradient of zeros
	eagerSaves      bool // a state is written to disk before its step is committed
	dropRows        bool // followers keep no rows of steps that are not committed
	noRest          bool // a job that is to be paused goes on
	dropGradient    bool // replicas do not keep the gradient applied last for others
	keepVoters      bool // replicas that were removed still count
	countJoining    bool // replicas count before they have a vote
	anyCluster      bool // messages of another cluster with the same name are accepted
	noRounding      bool // sums that are rounded for the wire are added up exactly
	allReduceAudits bool // jobs with audits use all-reduce too
	keepSources     bool // owners add the planned results, whichever count
	keepParts       bool // the leader keeps the parts of earlier plans
	hastyTest       bool // the final test is published before the model is on disk
	noQueues        bool // timeouts do not depend on what the links carry
	noRetry         bool // an exchange that has stalled is not repeated
	lateBestEpoch   bool // evaluations count only once they are committed
	newestOnly      bool // the best checkpoint is recorded only while it is the newest
	hastyEnd        bool // a new leader finishes a job before it hears of the best state's file
	dropBest        bool // a newer state replaces the best one while it waits for the disk
	noHold          bool // a trial stops at its rung only once that is committed
	noRevoke        bool // a job is not told that it has lost a worker
	oldVersions     bool // a job's plan keeps its version when a worker comes from another job
	forgetSeats     bool // a new leader does not know which job each worker has
	countSilent     bool // a silent worker counts towards its job's share
	noRefusals      bool // so does a worker that cannot join the job
	noTurns         bool // jobs go by submission, regardless of their owners
	anyRoom         bool // the log admits jobs whatever memory they need
	endlessEnd      bool // an ending job waits for its checkpoint without a limit
	noVerdicts      bool // a job goes on however many workers panic or die of it
	firstPanic      bool // one worker's panic fails a job
	countEach       bool // workers that vanish together count one by one
	noGrace         bool // a job fails with the third loss
	forgetLosses    bool // a new leader counts losses from 0
	keepLosses      bool // a worker that returns still counts as lost
	noOffline       bool // a leader without NATS takes its workers for lost
	noBackOff       bool // a job tries a worker that cannot join it equally often for ever

	allAnswer    bool // a result without answers differs from one with them
	noThresholds bool // the final test is measured before the last validation is committed

	foundByMajority bool // a majority of empty folders founds a cluster
	foundAtOnce     bool // an empty folder founds a cluster, and so votes, whatever the others have

	allocator allocator.Mutations

	// chunk sees each chunk of a gradient that a follower takes off the bus.
	chunk func(*Machine, *api.Gradient, []float32)
	// fetched is given a fetched gradient and returns what is taken for it.
	fetched func(*Machine, *state.Gradient) *state.Gradient
}
