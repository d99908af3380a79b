package protocol

import (
	"convoy/api"
	"convoy/internal/cluster/state"
	"convoy/ps/allocator"
)

// mutations switches off individual rules of the protocol, for mutation
// testing. The zero value is the real protocol, and only this package's tests
// can set a field. TestMutations shows that the simulation detects the damage
// of each mutation, and so documents why each rule exists.
type mutations struct {
	// publishWithoutQuorumAck makes the leader publish a gradient even if no
	// quorum holds the previous one.
	publishWithoutQuorumAck bool
	// skipStateRecovery makes a new leader continue from its own training
	// state, even if a follower is ahead.
	skipStateRecovery bool
	// proposeWithoutQuorum makes the leader propose steps to Raft whose
	// gradients only the leader may hold.
	proposeWithoutQuorum bool
	// acceptStaleTerms makes followers accept the heartbeats of a leader from
	// an earlier Raft term.
	acceptStaleTerms bool
	// skipChainHashCheck makes the leader accept partial gradients that were
	// computed from any training state.
	skipChainHashCheck bool
	// addDuplicateResults makes the leader add a partial gradient twice if it
	// arrives twice.
	addDuplicateResults bool
	// sumEmptyMicroBatches adds a gradient of zeros for a micro-batch without
	// examples, which turns -0 into +0.
	sumEmptyMicroBatches bool
	// checkpointBeforeCommit lets a replica write a checkpoint before Raft has
	// committed the checkpoint's step.
	checkpointBeforeCommit bool
	// dropUncommittedRows makes followers discard the ledger rows of
	// uncommitted steps, which a new leader must propose.
	dropUncommittedRows bool
	// ignorePause makes the leader keep publishing steps of a job that is being
	// paused.
	ignorePause bool
	// discardAppliedGradient stops replicas from serving their last gradient to
	// a peer that has missed it.
	discardAppliedGradient bool
	// countRemovedVotersInQuorum lets replicas that were removed from the cluster still
	// count towards a quorum.
	countRemovedVotersInQuorum bool
	// countNonVotersInQuorum lets joining replicas count towards a quorum before they
	// have a vote.
	countNonVotersInQuorum bool
	// acceptOtherClustersMessages makes processes accept messages from another cluster
	// that has the same name.
	acceptOtherClustersMessages bool
	// skipBFloat16Rounding makes the leader keep full precision in sums that
	// workers would round to bfloat16.
	skipBFloat16Rounding bool
	// allReduceDespiteAudits lets jobs with audits use all-reduce, in which
	// nobody checks the workers' additions.
	allReduceDespiteAudits bool
	// keepStaleAllReduceSources lets an all-reduce sum the planned workers'
	// results even if the leader has accepted other workers' results.
	keepStaleAllReduceSources bool
	// keepStaleReducedChunks makes the leader keep gradient chunks that were
	// all-reduced under an earlier plan.
	keepStaleReducedChunks bool
	// publishTestBeforeCheckpoint makes the leader publish the final test step
	// before the model is on disk.
	publishTestBeforeCheckpoint bool
	// ignoreQueueingDelay makes all timeouts fixed, however congested the
	// network is.
	ignoreQueueingDelay bool
	// skipAllReduceRetry stops the leader from repeating an all-reduce that has
	// stalled.
	skipAllReduceRetry bool
	// ignoreUncommittedEvaluations bases early stopping and the best epoch only
	// on evaluations that Raft has committed.
	ignoreUncommittedEvaluations bool
	// recordOnlyNewestCheckpoint stops the leader from recording the best
	// epoch's checkpoint once a later checkpoint is recorded.
	recordOnlyNewestCheckpoint bool
	// finishWithoutBestCheckpoint lets a new leader finish a job before it has
	// learned which replica holds the best epoch's checkpoint.
	finishWithoutBestCheckpoint bool
	// evictBestCheckpoint lets a newer state replace the best epoch's state in
	// the queue of checkpoints to write.
	evictBestCheckpoint bool
	// trainPastSweepRung lets a trial of a sweep train beyond the step at which
	// successive halving must compare it with the others.
	trainPastSweepRung bool
	// skipWorkerRevocation moves a worker to another job without telling the
	// worker's former job.
	skipWorkerRevocation bool
	// keepStalePlanVersion keeps a plan's version when a worker arrives from
	// another job with a higher version, so the worker rejects the plan.
	keepStalePlanVersion bool
	// forgetWorkerAssignments stops followers from tracking each worker's job,
	// so a new leader does not know the assignments.
	forgetWorkerAssignments bool
	// countSilentWorkersInJobShare lets a silent worker count towards its job's share of
	// the workers.
	countSilentWorkersInJobShare bool
	// ignoreWorkerRefusals lets a worker that cannot load a job count towards
	// that job's share of the workers.
	ignoreWorkerRefusals bool
	// skipFairQueueing starts jobs strictly in submission order, so that their
	// owners do not take turns.
	skipFairQueueing bool
	// admitWithoutMemoryCheck makes the Raft FSM admit jobs regardless of the
	// replicas' memory.
	admitWithoutMemoryCheck bool
	// noShutdownDeadline lets a cancelled or failed job wait forever for its
	// last checkpoint.
	noShutdownDeadline bool
	// skipCrashLoopDetection keeps a job running however many workers panic or
	// die while computing it.
	skipCrashLoopDetection bool
	// failOnFirstPanic fails a job as soon as one worker panics, before other
	// workers have tried the step.
	failOnFirstPanic bool
	// countEachSimultaneousLoss counts workers that vanish together, as in a
	// power cut, as separate losses.
	countEachSimultaneousLoss bool
	// banIndispensableMachineEarly gives a job's only machine no more attempts than
	// one machine among many.
	banIndispensableMachineEarly bool
	// failWithoutTryingOtherMachines fails a job for the deaths on one machine.
	failWithoutTryingOtherMachines bool
	// skipMachineObservation fails a job without waiting to see whether its machines
	// also crash without it.
	skipMachineObservation bool
	// neverForgiveMachines leaves machines on their back-off after the job that
	// killed their workers has ended.
	neverForgiveMachines bool
	// ignoreMachineHealth gives jobs to a machine however often it has failed.
	ignoreMachineHealth bool
	// countStalledWorkersInJobShare lets a hung worker count towards its job's share
	// of the workers.
	countStalledWorkersInJobShare bool
	// keepUnusedWorkers lets a job keep its spares while other jobs wait.
	keepUnusedWorkers bool
	// ignoreBusOutage makes a leader that is disconnected from NATS count its
	// silent workers as lost.
	ignoreBusOutage bool
	// skipRefusalBackoff makes a job retry a worker that cannot load it at a
	// fixed interval, without exponential backoff.
	skipRefusalBackoff bool

	// testWithStaleThresholds computes the final test's metrics before the last
	// validation's decision thresholds are committed.
	testWithStaleThresholds bool

	// bootstrapWithMajority starts a new cluster once a majority of the
	// replicas, rather than all, report an empty Raft log.
	bootstrapWithMajority bool
	// bootstrapUnconditionally makes a replica with an empty Raft log start a
	// new cluster, and so vote, without asking its peers.
	bootstrapUnconditionally bool

	allocator allocator.Mutations

	// onGradientChunk is a test hook that is called for each gradient chunk
	// that a follower receives from the bus.
	onGradientChunk func(*Machine, *api.Gradient, []float32)
	// interceptFetchedGradient is a test hook that can replace a gradient
	// fetched over gRPC, for example to corrupt it.
	interceptFetchedGradient func(*Machine, *state.Gradient) *state.Gradient
}
