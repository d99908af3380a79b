// Package metrics defines the Prometheus metrics of coordinators (Replica), workers (Worker) and model
// servers (ModelServer). Each of these types embeds Process, which owns the registry. Begin with
// metrics.go; cluster.go has the cluster-wide metrics that only the leader exports.
//
// Metrics are always updated, even if no HTTP address serves them. Label values come from fixed lists, or
// name a bounded number of jobs, so their cardinality is bounded. Metric names follow Prometheus'
// conventions ("Metric and label naming").
//
// To add a metric, define it in this package and describe it in docs/reference/metrics.md. A test in the
// parent folder checks that the two agree:
//
//	go test ./internal/cluster -run TestMetricsPages
package metrics

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// These are the values of the label "what" of convoy_repairs_total. They name the kind of object that was
// fetched again because it was lost or damaged.
const (
	LabelGradient   = "gradient"
	LabelTrainState = "state"
	LabelCheckpoint = "checkpoint"
	LabelLedgerRow  = "ledger_row"
	LabelShard      = "shard"
	LabelManifest   = "manifest"
)

// These constants and LabelTrainState are the values of the label "what" of convoy_sent_bytes_total. They
// name the kind of data that a coordinator has sent.
const (
	LabelCachedFeatures = "features"
	LabelTeacherModel   = "teacher"
)

// Process holds a process's Prometheus registry, and the metrics that every kind of process exports. It is
// safe for concurrent use.
type Process struct {
	registry         *prometheus.Registry
	refetchedObjects *prometheus.CounterVec
	rejectedMessages *prometheus.CounterVec
}

func newProcess() Process {
	p := Process{
		registry:         prometheus.NewRegistry(),
		refetchedObjects: newCounterVec("convoy_repairs_total", "What was fetched because it was lost or damaged here.", "what"),
		rejectedMessages: newCounterVec("convoy_bus_refused_total", "Messages off the bus that were of no use.", "kind", "reason"),
	}
	p.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), p.refetchedObjects, p.rejectedMessages)
	p.registry.MustRegister(collectorFunc(collectMemoryBudget))
	return p
}

// HTTPHandler returns the HTTP handler that serves the process's metrics at /metrics.
func (p *Process) HTTPHandler() http.Handler {
	return promhttp.HandlerFor(p.registry, promhttp.HandlerOpts{MaxRequestsInFlight: 8})
}

func newCounterVec(name, help string, labels ...string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
}

func newCounter(name, help string) prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
}

func newGauge(name, help string) prometheus.Gauge {
	return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
}

// CountRefetchedObjects counts n objects that were fetched again because they were lost or damaged. kind is
// the kind of object, such as LabelGradient.
func (p *Process) CountRefetchedObjects(kind string, n int) {
	p.refetchedObjects.WithLabelValues(kind).Add(float64(n))
}

// CountRejectedMessage counts a bus message that this process rejected. kind and reason must come from fixed
// lists, because they become label values.
func (p *Process) CountRejectedMessage(kind, reason string) {
	p.rejectedMessages.WithLabelValues(kind, reason).Inc()
}

// Replica holds the Prometheus metrics of a coordinator, which is one replica of the parameter server.
type Replica struct {
	Process
	rejectedRPCs, sentBytesByDataKind *prometheus.CounterVec

	// CommitLagSteps is the number of training steps that this replica holds but Raft has not yet committed, for the
	// job with the most such steps.
	CommitLagSteps prometheus.Gauge
	// WorkersInPlans is the number of workers that the leader's current work plans use.
	WorkersInPlans prometheus.Gauge
	// ActiveJobs and QueuedJobs count the jobs whose training state is in memory, and the jobs that wait for
	// admission.
	ActiveJobs, QueuedJobs prometheus.Gauge
	// IsLeader is 1 while this coordinator is the Raft leader, and 0 otherwise.
	IsLeader prometheus.Gauge
	// LeaderChanges counts the changes of the Raft leader that this coordinator has seen, including
	// changes from and to having no leader.
	LeaderChanges prometheus.Counter
	// CheckpointSeconds measures how long a checkpoint takes to become durable.
	CheckpointSeconds prometheus.Histogram
	// WebhooksDelivered and WebhooksAbandoned count the webhook notifications about finished jobs that this
	// coordinator delivered, and those that it gave up on.
	WebhooksDelivered, WebhooksAbandoned prometheus.Counter
}

// NewReplica returns a coordinator's metrics in a new registry, with all values at 0.
func NewReplica() *Replica {
	events := newCounterVec("convoy_webhook_events_total", "Ends of jobs for which the webhook was called here.", "result")
	r := &Replica{
		Process:             newProcess(),
		WebhooksDelivered:   events.WithLabelValues("delivered"),
		WebhooksAbandoned:   events.WithLabelValues("abandoned"),
		rejectedRPCs:        newCounterVec("convoy_refused_total", "Calls that were refused for what they say.", "method", "reason"),
		sentBytesByDataKind: newCounterVec("convoy_sent_bytes_total", "Bytes of states, features and teachers sent from here.", "what"),
		CommitLagSteps:      newGauge("convoy_commit_lag_steps", "Steps held here that are not committed."),
		WorkersInPlans:      newGauge("convoy_workers_planned", "Workers in the standing plans, on the leader."),
		ActiveJobs:          newGauge("convoy_jobs_active", "Jobs whose states are kept here."),
		QueuedJobs:          newGauge("convoy_jobs_queued", "Jobs that wait for their turn."),
		IsLeader:            newGauge("convoy_leader", "1 on the leader, else 0."),
		LeaderChanges:       newCounter("convoy_leader_changes_total", "Changes of the leader seen here."),
		CheckpointSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "convoy_checkpoint_seconds", Help: "Time until a checkpoint is durable.", Buckets: prometheus.ExponentialBuckets(0.001, 4, 9),
		}),
	}
	for _, kind := range []string{LabelTrainState, LabelCachedFeatures, LabelTeacherModel} {
		r.CountSentBytes(kind, 0)
	}
	r.registry.MustRegister(events, r.rejectedRPCs, r.sentBytesByDataKind, r.CommitLagSteps, r.WorkersInPlans, r.ActiveJobs, r.QueuedJobs, r.IsLeader, r.LeaderChanges, r.CheckpointSeconds)
	return r
}

// CountRejectedCall counts a gRPC call that this coordinator rejected. method and reason must come from fixed lists,
// because they become label values.
func (r *Replica) CountRejectedCall(method, reason string) {
	r.rejectedRPCs.WithLabelValues(method, reason).Inc()
}

// CountSentBytes counts bytes that this coordinator has sent of data that many processes need. kind is the kind
// of data: a snapshot of the training state, cached features or a teacher model.
func (r *Replica) CountSentBytes(kind string, bytes int) {
	r.sentBytesByDataKind.WithLabelValues(kind).Add(float64(bytes))
}

// Worker holds the Prometheus metrics of a worker process.
type Worker struct {
	Process
	// StepsComputed counts the steps in which the worker computed at least one micro-batch.
	StepsComputed prometheus.Counter
	// ImagesProcessed counts the examples that the worker has processed, in training and in evaluation.
	ImagesProcessed prometheus.Counter
	// ComputeSeconds and WaitSeconds count the seconds that the worker spent in a job with work to do, and
	// without work to do.
	ComputeSeconds, WaitSeconds prometheus.Counter
	// JobsJoined counts how often the worker has joined a job. Rejoining the same job counts again.
	JobsJoined prometheus.Counter
	// DatasetBytesDownloaded counts the bytes of examples and shards that the worker has downloaded.
	DatasetBytesDownloaded prometheus.Counter
	// FeatureExtractionImages counts the images that the worker has passed through frozen layers or a teacher model.
	FeatureExtractionImages prometheus.Counter
	// BytesUploadedToPeers counts the bytes of snapshots, features and teacher models that the worker has uploaded to
	// other workers. Worker.CorruptPiecesFromPeers counts the pieces from other workers that failed the digest check.
	BytesUploadedToPeers, CorruptPiecesFromPeers prometheus.Counter
}

// NewWorker returns a worker's metrics in a new registry, with all values at 0.
func NewWorker() *Worker {
	seconds := newCounterVec("convoy_worker_seconds_total", "Time in a job.", "spent")
	w := &Worker{
		Process:                 newProcess(),
		StepsComputed:           newCounter("convoy_worker_steps_total", "Steps of which something was computed here."),
		ImagesProcessed:         newCounter("convoy_worker_images_total", "Examples computed here."),
		ComputeSeconds:          seconds.WithLabelValues("computing"),
		WaitSeconds:             seconds.WithLabelValues("waiting"),
		JobsJoined:              newCounter("convoy_worker_joins_total", "Jobs joined."),
		DatasetBytesDownloaded:  newCounter("convoy_worker_data_bytes_total", "Bytes of data sets downloaded."),
		FeatureExtractionImages: newCounter("convoy_worker_features_total", "Images passed through frozen first layers or a teacher here."),

		BytesUploadedToPeers:   newCounter("convoy_worker_passed_on_bytes_total", "Bytes of states, features and teachers sent to other workers."),
		CorruptPiecesFromPeers: newCounter("convoy_worker_wrong_pieces_total", "Pieces from other workers that had a wrong digest."),
	}
	w.registry.MustRegister(seconds, w.StepsComputed, w.ImagesProcessed, w.JobsJoined, w.DatasetBytesDownloaded, w.FeatureExtractionImages, w.BytesUploadedToPeers, w.CorruptPiecesFromPeers)
	return w
}
