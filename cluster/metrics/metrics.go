// Package metrics has the Prometheus metrics of coordinators, workers and model servers.
//
// Metrics are always counted, even if no address serves them. The values of labels come from fixed
// lists, or name a bounded number of jobs, so their cardinality is bounded. The names follow
// Prometheus' conventions ("Metric and label naming"). docs/reference/metrics.md describes them. To
// add a metric, add it here and there.
package metrics

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// The values of the label "what" of convoy_repairs_total.
const (
	Gradient   = "gradient"
	State      = "state"
	Checkpoint = "checkpoint"
	LedgerRow  = "ledger_row"
	Shard      = "shard"
	Manifest   = "manifest"
)

// The values of the label "what" of convoy_sent_bytes_total, besides State.
const (
	Features = "features"
	Teacher  = "teacher"
)

// Process has the metrics that all processes share.
type Process struct {
	registry *prometheus.Registry
	repairs  *prometheus.CounterVec
	messages *prometheus.CounterVec
}

func newProcess() Process {
	p := Process{
		registry: prometheus.NewRegistry(),
		repairs:  vector("convoy_repairs_total", "What was fetched because it was lost or damaged here.", "what"),
		messages: vector("convoy_bus_refused_total", "Messages off the bus that were of no use.", "kind", "reason"),
	}
	p.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), p.repairs, p.messages)
	return p
}

// Page returns the handler of /metrics.
func (p *Process) Page() http.Handler {
	return promhttp.HandlerFor(p.registry, promhttp.HandlerOpts{MaxRequestsInFlight: 8})
}

func vector(name, help string, labels ...string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
}

func counter(name, help string) prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
}

func gauge(name, help string) prometheus.Gauge {
	return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
}

// Repaired counts things that were fetched because they were lost or damaged.
func (p *Process) Repaired(what string, n int) { p.repairs.WithLabelValues(what).Add(float64(n)) }

// RefusedMessage counts a rejected message. kind and reason must come from fixed lists.
func (p *Process) RefusedMessage(kind, reason string) {
	p.messages.WithLabelValues(kind, reason).Inc()
}

// Replica has a coordinator's metrics.
type Replica struct {
	Process
	calls, sent *prometheus.CounterVec

	// Lag is the number of steps held here that are not committed, of the job with the most.
	Lag prometheus.Gauge
	// Planned is the number of workers in the standing plans, on the leader.
	Planned prometheus.Gauge
	// Active and Queued count the jobs in memory, and those that wait to get there.
	Active, Queued prometheus.Gauge
	// Leads is 1 on the leader.
	Leads prometheus.Gauge
	// LeaderChanges counts the changes of the leader, from and to none included.
	LeaderChanges prometheus.Counter
	// CheckpointSeconds is how long checkpoints take to be durable.
	CheckpointSeconds prometheus.Histogram
	// Delivered and Abandoned count the ends of jobs that the webhook reported, and gave up.
	Delivered, Abandoned prometheus.Counter
}

// NewReplica returns a coordinator's metrics, all 0.
func NewReplica() *Replica {
	events := vector("convoy_webhook_events_total", "Ends of jobs for which the webhook was called here.", "result")
	r := &Replica{
		Process:       newProcess(),
		Delivered:     events.WithLabelValues("delivered"),
		Abandoned:     events.WithLabelValues("abandoned"),
		calls:         vector("convoy_refused_total", "Calls that were refused for what they say.", "method", "reason"),
		sent:          vector("convoy_sent_bytes_total", "Bytes of states, features and teachers sent from here.", "what"),
		Lag:           gauge("convoy_commit_lag_steps", "Steps held here that are not committed."),
		Planned:       gauge("convoy_workers_planned", "Workers in the standing plans, on the leader."),
		Active:        gauge("convoy_jobs_active", "Jobs whose states are kept here."),
		Queued:        gauge("convoy_jobs_queued", "Jobs that wait for their turn."),
		Leads:         gauge("convoy_leader", "1 on the leader, else 0."),
		LeaderChanges: counter("convoy_leader_changes_total", "Changes of the leader seen here."),
		CheckpointSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "convoy_checkpoint_seconds", Help: "Time until a checkpoint is durable.", Buckets: prometheus.ExponentialBuckets(0.001, 4, 9),
		}),
	}
	for _, what := range []string{State, Features, Teacher} {
		r.Sent(what, 0)
	}
	r.registry.MustRegister(events, r.calls, r.sent, r.Lag, r.Planned, r.Active, r.Queued, r.Leads, r.LeaderChanges, r.CheckpointSeconds)
	return r
}

// Refused counts a rejected call. method and reason must come from fixed lists.
func (r *Replica) Refused(method, reason string) { r.calls.WithLabelValues(method, reason).Inc() }

// Sent counts bytes that many processes need, and that this coordinator has sent.
func (r *Replica) Sent(what string, bytes int) { r.sent.WithLabelValues(what).Add(float64(bytes)) }

// Worker has a worker's metrics.
type Worker struct {
	Process
	// Steps counts the steps that the worker has computed something of.
	Steps prometheus.Counter
	// Images counts the examples that it has computed, of evaluations too.
	Images prometheus.Counter
	// Computing and Waiting are the seconds in which it had something to compute for
	// its job, and had nothing.
	Computing, Waiting prometheus.Counter
	// Joins counts the jobs that it has joined, the same one again included.
	Joins prometheus.Counter
	// DataBytes counts the examples and shards that it has downloaded.
	DataBytes prometheus.Counter
	// Features counts the images that it has passed through frozen first layers.
	Features prometheus.Counter
	// PassedOn counts the bytes of pieces that it has sent to other workers, and WrongPieces the pieces
	// of others that had another digest.
	PassedOn, WrongPieces prometheus.Counter
}

// NewWorker returns a worker's metrics, all 0.
func NewWorker() *Worker {
	seconds := vector("convoy_worker_seconds_total", "Time in a job.", "spent")
	w := &Worker{
		Process:   newProcess(),
		Steps:     counter("convoy_worker_steps_total", "Steps of which something was computed here."),
		Images:    counter("convoy_worker_images_total", "Examples computed here."),
		Computing: seconds.WithLabelValues("computing"),
		Waiting:   seconds.WithLabelValues("waiting"),
		Joins:     counter("convoy_worker_joins_total", "Jobs joined."),
		DataBytes: counter("convoy_worker_data_bytes_total", "Bytes of data sets downloaded."),
		Features:  counter("convoy_worker_features_total", "Images passed through frozen first layers or a teacher here."),

		PassedOn:    counter("convoy_worker_passed_on_bytes_total", "Bytes of states, features and teachers sent to other workers."),
		WrongPieces: counter("convoy_worker_wrong_pieces_total", "Pieces from other workers that had a wrong digest."),
	}
	w.registry.MustRegister(seconds, w.Steps, w.Images, w.Joins, w.DataBytes, w.Features, w.PassedOn, w.WrongPieces)
	return w
}
