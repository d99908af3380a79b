package worker

import (
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/optim"
	"convoy/ps/wire"
)

// These are the events that the driver passes to the worker's state machine,
// through Machine.Step.
type (
	// Event is an input to the worker's state machine: a timer tick, a message,
	// or the result of a background task.
	Event = any
	// Tick is the periodic timer event of the worker's state machine. It also
	// carries the latest statistics of the direct connections and of data
	// loading.
	Tick struct {
		// DirectBytesReceived is the total number of bytes that the worker has received
		// over direct TCP connections.
		DirectBytesReceived uint64
		// UnreachablePeers names the peers to which the worker needs a direct TCP
		// connection but has none.
		UnreachablePeers []string
		DataLoadingStats *api.Loading
	}
	// ContinueEarlyOptimizerUpdate is both an action and an event. The state machine returns it to
	// run the next slice of an optimizer update later. The driver queues it
	// behind the waiting events, and passes it back.
	ContinueEarlyOptimizerUpdate struct{}
	// MessageReceived is the event that delivers a message from the bus or from a
	// direct connection.
	MessageReceived struct{ bus.Message }
	// JobPrepared is the event that ends the preparation of a job. Unless Err is
	// set, the job's dataset and network are loaded, and the worker has
	// subscribed to the job's gradients.
	JobPrepared struct {
		JobID string
		Job   *state.Job
		// MaxBlockMicroBatches is the largest number of micro-batches that the
		// worker has memory to compute at once. 0 means no limit.
		MaxBlockMicroBatches int
		// AllowEarlyOptimizerUpdate lets the optimizer update parameters while the rest of
		// the gradient is still arriving. That needs memory for a second copy
		// of the training state.
		AllowEarlyOptimizerUpdate bool
		// HasSharedFeatureExtraction is true if some training stage begins with a pass in
		// which the workers together compute the outputs of frozen layers or of
		// a teacher model.
		HasSharedFeatureExtraction bool
		MemoryLimits               MemoryLimits
		Err                        error
	}
	// StateFetched is the event that delivers the snapshot of the training
	// state that a FetchState action requested, or the error.
	StateFetched struct {
		JobID string
		*state.Snapshot
		Err error
	}
	// GradientFetched is the event that delivers the gradient that a
	// FetchGradient action requested, or the error.
	GradientFetched struct {
		JobID    string
		Gradient *state.Gradient
		Err      error
	}
	// BlockComputed is the event that delivers the result of one block of
	// micro-batches: its partial gradient or its predictions. The backward pass
	// finishes a gradient from its end to its beginning, so earlier events may
	// deliver only the finished tail of the same gradient.
	BlockComputed struct {
		Step  int
		Block tree.Node
		// GradientOrPredictions is the partial gradient of the computed micro-batches, or their
		// predictions in an evaluation step.
		GradientOrPredictions []float32
		// GradientFinalFromOffset is the offset from which the backward pass has finished the
		// partial gradient. 0 means that the entire result is complete.
		GradientFinalFromOffset int
		// Buffer is the pooled, reference-counted memory that holds the
		// result's floats, or nil.
		Buffer *floats.Buffer
		// LossAndCounts holds the total loss and the counts of examples and correct
		// predictions. It is set only once the result is complete.
		LossAndCounts digest.Sums
		// DataWaitTime is how long the computation has waited for training
		// examples to load.
		DataWaitTime time.Duration
	}
	// FeaturesExtracted is the event that reports the result of an
	// ExtractFeatures action. A ComputationFinished event follows it.
	FeaturesExtracted struct {
		ExtractFeatures
		// Progress says how many examples' features the whole cluster has
		// computed. It is nil if that is not known.
		Progress *api.Extraction
		// Finished is true if the feature extraction needs no further
		// ExtractFeatures action.
		Finished bool
	}
	// ComputationFinished is the event that reports that the background computation has ended.
	// The state machine may then modify the training state again.
	ComputationFinished struct{}
	// JobPanicked is the event that reports a panic in the worker's work for a
	// job. It replaces the result of loading the job or of a fetch. After a
	// panic in a computation, a ComputationFinished event still follows.
	JobPanicked struct {
		JobID string
		Err   error
	}
	// ReplicaStatusReceived is the event that delivers a replica's response to a
	// QueryReplicaStatus action: the cluster's identity, the current leader and
	// its Raft term.
	ReplicaStatusReceived struct{ Response *api.HeldResponse }
	// WarningChanged is the event that sets the non-fatal problem that the
	// worker's heartbeats report. An empty Text clears the warning.
	WarningChanged struct{ Text string }
	// ShutdownRequested is the event that stops the worker. The state machine sends a final
	// heartbeat, which tells the leader that the worker is leaving.
	ShutdownRequested struct{}
)

// These are the actions that the worker's state machine returns from
// Machine.Step, and that the driver executes.
type (
	// Action is a command from the worker's state machine to its driver. It is
	// one of the action types of this package, or a bus.Rejection, which
	// reports that an incoming message was rejected.
	Action = any
	// Send is the action that publishes a message on the bus.
	Send = wire.Send
	// SetDirectPeers is the action that replaces the list of peers to which the worker
	// keeps direct TCP connections.
	SetDirectPeers = wire.SetDirectPeers
	// SendDirect is the action that sends a message of a training step over
	// direct TCP connections instead of the bus.
	SendDirect = wire.SendDirect
	// PrepareJob is the action that prepares the worker for a job. The driver fetches
	// the job's settings, opens its dataset, builds its network and subscribes
	// to its gradients.
	PrepareJob struct{ JobID string }
	// ReleaseJob is the action that cancels the worker's background work for its job,
	// and frees the job's resources.
	ReleaseJob struct{}
	// SetGradientSubscription is the action that subscribes to the job's gradients again, or
	// cancels that subscription.
	SetGradientSubscription struct{ Subscribed bool }
	// FetchState is the action that downloads a snapshot of the job's training
	// state from any replica.
	FetchState struct{ JobID string }
	// FetchGradient is the action that downloads the averaged gradient of one
	// step from any replica.
	FetchGradient struct {
		JobID string
		Step  int
	}
	// ComputeBlocks is the action that computes blocks of micro-batches of one step
	// in the background. The state machine does not modify the training state
	// until the ComputationFinished event arrives.
	ComputeBlocks struct {
		Step int
		// EarlyStopStep is the step at which early stopping ends the job, or 0.
		EarlyStopStep int
		Blocks        []tree.Node
		// AssignedMicroBatchRanges lists the micro-batches that the leader has assigned
		// to this worker. Later steps have the same ranges, so their examples
		// can be prefetched.
		AssignedMicroBatchRanges []tree.Node
		State                    *optim.State
		// ChunkFloats is the number of gradient floats in one message. The
		// computation reports progress only when another whole chunk is
		// finished.
		ChunkFloats int
		// FeatureCacheGeneration changes whenever the cached outputs of frozen layers
		// may be corrupt. The computation then discards that cache.
		FeatureCacheGeneration int
		// WantPredictions is true if the step is an evaluation whose results must
		// contain each example's predictions.
		WantPredictions bool
		// EvenShareMicroBatches is the largest number of micro-batches that a
		// worker would get if the batch were divided evenly. It scales the
		// sleep of a simulated computation.
		EvenShareMicroBatches int

		// CPUWaitTime is how long the event loop has just waited for a CPU
		// core. The driver sets it, and a simulated computation sleeps that
		// much less.
		CPUWaitTime time.Duration
	}
	// ExtractFeatures is the action that computes one batch of a feature
	// extraction: the pass in which the job's workers together compute the
	// outputs of a training stage's frozen layers. The state machine does not
	// modify the training state until the ComputationFinished event arrives.
	ExtractFeatures struct {
		Step, TrainingStage int
		State               *optim.State
		// FeatureCacheGeneration changes whenever the cached outputs of frozen layers
		// may be corrupt. The feature extraction then starts again.
		FeatureCacheGeneration int
		// NeedsAllFeatures is true if this worker has micro-batches to train
		// on, and so must download the features that other workers compute.
		NeedsAllFeatures bool
	}
	// QueryReplicaStatus is the action that asks any replica for the current
	// leader and the cluster's identity.
	QueryReplicaStatus struct{ JobID string }
	// JobLogLine is the action that writes a line to the worker's log.
	JobLogLine = logs.Line
)
