package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/numeric/measure"
)

// ClusterSnapshot is a snapshot of the cluster-wide metrics. Only the leader exports them, so that a sum over all
// coordinators counts nothing twice.
type ClusterSnapshot struct {
	Jobs                []JobSnapshot // the jobs that get per-job time series; their number is bounded
	JobCountByPhase     map[api.Phase]int
	WorkerCounts        WorkerCounts
	Machines            []*api.WorkerStatus      // one worker of each machine that is drained or has had faults; their number is bounded
	VoterCount          int                      // the number of coordinators that vote in Raft, whether they are up or down
	SurvivableFailures  int                      // the number of further coordinators that may fail before the cluster loses its quorum
	LagByCoordinator    map[string]time.Duration // how long each coordinator has been behind the leader's log; 0 if it keeps up
	WebhookEnabled      bool                     // true if a webhook is configured to report finished jobs
	PendingWebhookCount int                      // the number of finished jobs that the webhook has not yet reported
}

// JobSnapshot is the status of one job from which the per-job Prometheus time series are exported.
type JobSnapshot struct {
	*api.JobStatus
	WaitingForOccupiedWorkers bool // the job is waiting because other jobs occupy the workers that it needs
	InLocalSGDRound           bool // the job's workers are computing a round of local SGD that is not overdue
}

// WorkerCounts holds the number of workers in each state; every worker counts in exactly one state. A worker
// is unable to train if it reports a problem, and is lost if it has disappeared. A worker of a drained machine
// counts as drained even if it has a problem or has disappeared, because operators switch such machines off.
type WorkerCounts struct{ Busy, Idle, Quarantined, UnableToTrain, RecentlyLost, Drained, BackedOff, Hung int }

func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("convoy_"+name, help, labels, nil)
}

// jobLabel is the Prometheus label for a training job's ID. It is not "job", because Prometheus itself
// sets that label to the name of the scrape job.
const jobLabel = "job_id"

var (
	jobsByPhaseDesc         = newDesc("jobs", "Jobs that the cluster stores.", "phase")
	workersByStateDesc      = newDesc("workers", "Workers that the leader knows.", "state")
	raftVoterCountDesc      = newDesc("voters", "Coordinators that vote, up or down.")
	survivableFailuresDesc  = newDesc("survivable_failures", "Further coordinators that may fail before the cluster loses its majority.")
	coordinatorLagDesc      = newDesc("coordinator_lag_seconds", "Time for which a coordinator has been behind the leader's log, or 0 if it keeps up.", "coordinator")
	pendingWebhookCountDesc = newDesc("webhook_pending", "Ends of jobs that wait for the webhook.")

	machineUnhealthyDesc = newDesc("machine_unhealthy", "1 for a machine that hangs or has had repeated faults.", "machine", "state", "cause")
	machineRetryDesc     = newDesc("machine_retry_seconds", "Time until the next trial of a machine that is backed off.", "machine")
	machineDrainedDesc   = newDesc("machine_drained", "1 for a machine that an operator has drained.", "machine")

	jobPhase                      = newDesc("job_phase", "1 for the job's current phase.", jobLabel, "phase", "sweep")
	jobStepsDone                  = newDesc("job_step", "Steps done, with evaluations.", jobLabel)
	jobStepsTotal                 = newDesc("job_steps", "Steps of the whole job.", jobLabel)
	jobCurrentEpoch               = newDesc("job_epoch", "Epoch of the last step, from 1.", jobLabel)
	jobEpochsTotal                = newDesc("job_epochs", "Epochs of the whole job.", jobLabel)
	jobTrainLoss                  = newDesc("job_train_loss", "Loss of the last training step.", jobLabel)
	jobTestLoss                   = newDesc("job_test_loss", "Loss of the last evaluation of the test examples.", jobLabel)
	jobTestAccuracy               = newDesc("job_test_accuracy", "Accuracy of the last evaluation of the test examples, 0 to 1.", jobLabel)
	jobValLoss                    = newDesc("job_validation_loss", "Loss of the last evaluation of the validation examples.", jobLabel)
	jobValAccuracy                = newDesc("job_validation_accuracy", "Accuracy of the last evaluation of the validation examples, 0 to 1.", jobLabel)
	jobExtraTestMetricsDesc       = newDesc("job_test_metric", "Further metrics of the last evaluation of the test examples, such as macro_f1 or mae.", jobLabel, "metric")
	jobExtraValidationMetricsDesc = newDesc("job_validation_metric", "Further metrics of the last evaluation of the validation examples, such as macro_f1 or mae.", jobLabel, "metric")
	jobImagesPerSecond            = newDesc("job_images_per_second", "Training examples a second, over the last seconds.", jobLabel)
	jobWorkerCountDesc            = newDesc("job_workers", "Workers in the job's plan.", jobLabel)
	jobInLocalSGDRound            = newDesc("job_in_round", "1 while workers compute a round of local steps that is not overdue.", jobLabel)
	jobWaitingForOtherJobs        = newDesc("job_displaced", "1 while other jobs have the workers that the job needs.", jobLabel)
)

// RegisterClusterMetrics registers the cluster-wide metrics. snapshot is called at each Prometheus scrape, and must return
// nil unless this coordinator is the leader.
func (r *Replica) RegisterClusterMetrics(snapshot func() *ClusterSnapshot) {
	r.registry.MustRegister(collectorFunc(func(out metricSink) {
		if c := snapshot(); c != nil {
			c.collect(out)
		}
	}))
}

func (c *ClusterSnapshot) collect(out metricSink) {
	for number := range api.Phase_name {
		if p := api.Phase(number); p != api.Phase_PHASE_UNSPECIFIED {
			out.sendGauge(jobsByPhaseDesc, float64(c.JobCountByPhase[p]), p.Name())
		}
	}
	w := c.WorkerCounts
	for state, n := range map[string]int{
		"busy": w.Busy, "idle": w.Idle, "quarantined": w.Quarantined, "unfit": w.UnableToTrain, "lost": w.RecentlyLost,
		apitext.Drained: w.Drained, apitext.BackedOff: w.BackedOff, apitext.Hung: w.Hung,
	} {
		out.sendGauge(workersByStateDesc, float64(n), state)
	}
	for _, worker := range c.Machines {
		collectMachine(out, worker)
	}
	out.sendGauge(raftVoterCountDesc, float64(c.VoterCount))
	out.sendGauge(survivableFailuresDesc, float64(c.SurvivableFailures))
	for coordinator, lag := range c.LagByCoordinator {
		out.sendGauge(coordinatorLagDesc, lag.Seconds(), coordinator)
	}
	if c.WebhookEnabled {
		out.sendGauge(pendingWebhookCountDesc, float64(c.PendingWebhookCount))
	}
	for _, j := range c.Jobs {
		j.collect(out)
	}
}

// collectMachine exports the conditions of a worker's machine. Their reasons are free text, so they are
// not labels.
func collectMachine(out metricSink, w *api.WorkerStatus) {
	machine := apitext.MachineOf(w)
	if h := w.Health; h != nil {
		out.sendGauge(machineUnhealthyDesc, 1, machine, h.State, h.Cause)
	}
	if w.Health.GetState() == apitext.BackedOff {
		out.sendGauge(machineRetryDesc, w.Health.RetrySeconds, machine)
	}
	if w.Drain != nil {
		out.sendGauge(machineDrainedDesc, 1, machine)
	}
}

func (j JobSnapshot) collect(out metricSink) {
	out.sendGauge(jobPhase, 1, j.Job, j.Phase.Name(), j.Sweep)
	out.sendGauge(jobStepsDone, float64(j.Step), j.Job)
	out.sendGauge(jobStepsTotal, float64(j.Steps), j.Job)
	out.sendGauge(jobCurrentEpoch, float64(j.Epoch), j.Job)
	out.sendGauge(jobEpochsTotal, float64(j.Epochs), j.Job)
	if j.HasTrainLoss {
		out.sendGauge(jobTrainLoss, j.TrainLoss, j.Job)
	}
	if j.HasTest {
		out.sendGauge(jobTestLoss, j.TestLoss, j.Job)
	}
	if accuracy, ok := j.Test().Metric(measure.Accuracy); ok {
		out.sendGauge(jobTestAccuracy, accuracy, j.Job)
	}
	if v := j.Validation; v != nil {
		out.sendGauge(jobValLoss, v.Loss, j.Job)
	}
	if accuracy, ok := j.Validation.Metric(measure.Accuracy); ok {
		out.sendGauge(jobValAccuracy, accuracy, j.Job)
	}
	for _, m := range j.TestMeasured.GetMetrics() {
		out.sendGauge(jobExtraTestMetricsDesc, m.Value, j.Job, m.Name)
	}
	for _, m := range j.Validation.GetMeasured().GetMetrics() {
		out.sendGauge(jobExtraValidationMetricsDesc, m.Value, j.Job, m.Name)
	}
	if !j.Phase.Running() { // the mean throughput of a job that is not running would inflate the cluster's total
		return
	}
	out.sendGauge(jobImagesPerSecond, j.ImagesPerSecond, j.Job)
	out.sendGauge(jobWorkerCountDesc, float64(j.Workers), j.Job)
	out.sendGauge(jobWaitingForOtherJobs, boolToFloat(j.WaitingForOccupiedWorkers), j.Job)
	out.sendGauge(jobInLocalSGDRound, boolToFloat(j.InLocalSGDRound), j.Job)
}

// collectorFunc adapts a function to prometheus.Collector. The function runs at each scrape. The collector
// declares no descriptors in advance, so its time series may appear and disappear between scrapes.
type collectorFunc func(metricSink)

func (collectorFunc) Describe(chan<- *prometheus.Desc)       {}
func (f collectorFunc) Collect(out chan<- prometheus.Metric) { f(out) }

// metricSink is the channel to which a collector sends its samples during a Prometheus scrape.
type metricSink chan<- prometheus.Metric

func (out metricSink) sendGauge(d *prometheus.Desc, value float64, labels ...string) {
	out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
