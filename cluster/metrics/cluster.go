package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"convoy/api"
	"convoy/internal/numeric/measure"
)

// Cluster is what only the leader shows, so that nothing is counted twice.
type Cluster struct {
	Jobs       []Job // those with series of their own
	Phases     map[api.Phase]int
	Workers    Workers
	Voters     int
	Webhook    bool
	Unreported int
}

// Job is a job with series of its own.
type Job struct {
	*api.JobStatus
	Displaced bool // other jobs have the workers that it needs
	InRound   bool // workers compute a round that is not overdue
}

// Workers counts each worker in one state.
type Workers struct{ Busy, Idle, Quarantined, Unfit, Lost int }

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("convoy_"+name, help, labels, nil)
}

// jobLabel is not "job", which Prometheus sets itself.
const jobLabel = "job_id"

var (
	jobsByPhase    = describe("jobs", "Jobs that the cluster stores.", "phase")
	workersByState = describe("workers", "Workers that the leader knows.", "state")
	voters         = describe("voters", "Coordinators that vote, up or down.")
	webhookPending = describe("webhook_pending", "Ends of jobs that wait for the webhook.")

	jobPhase        = describe("job_phase", "1 for the job's current phase.", jobLabel, "phase", "sweep")
	jobStep         = describe("job_step", "Steps done, with evaluations.", jobLabel)
	jobSteps        = describe("job_steps", "Steps of the whole job.", jobLabel)
	jobEpoch        = describe("job_epoch", "Epoch of the last step, from 1.", jobLabel)
	jobEpochs       = describe("job_epochs", "Epochs of the whole job.", jobLabel)
	jobTrainLoss    = describe("job_train_loss", "Loss of the last training step.", jobLabel)
	jobTestLoss     = describe("job_test_loss", "Loss of the last evaluation of the test examples.", jobLabel)
	jobTestAccuracy = describe("job_test_accuracy", "Accuracy of the last evaluation of the test examples, 0 to 1.", jobLabel)
	jobValLoss      = describe("job_validation_loss", "Loss of the last evaluation of the validation examples.", jobLabel)
	jobValAccuracy  = describe("job_validation_accuracy", "Accuracy of the last evaluation of the validation examples, 0 to 1.", jobLabel)
	jobTestMetric   = describe("job_test_metric", "Further metrics of the last evaluation of the test examples, such as macro_f1 or mae.", jobLabel, "metric")
	jobValMetric    = describe("job_validation_metric", "Further metrics of the last evaluation of the validation examples, such as macro_f1 or mae.", jobLabel, "metric")
	jobSpeed        = describe("job_images_per_second", "Training examples a second, over the last seconds.", jobLabel)
	jobWorkers      = describe("job_workers", "Workers in the job's plan.", jobLabel)
	jobInRound      = describe("job_in_round", "1 while workers compute a round of local steps that is not overdue.", jobLabel)
	jobDisplaced    = describe("job_displaced", "1 while other jobs have the workers that the job needs.", jobLabel)
)

// Cluster shows what now returns at each scrape, which is nil unless this coordinator leads.
func (r *Replica) Cluster(now func() *Cluster) {
	r.registry.MustRegister(atScrape(func(out gauges) {
		if c := now(); c != nil {
			c.show(out)
		}
	}))
}

func (c *Cluster) show(out gauges) {
	for number := range api.Phase_name {
		if p := api.Phase(number); p != api.Phase_PHASE_UNSPECIFIED {
			out.set(jobsByPhase, float64(c.Phases[p]), p.Name())
		}
	}
	w := c.Workers
	for state, n := range map[string]int{"busy": w.Busy, "idle": w.Idle, "quarantined": w.Quarantined, "unfit": w.Unfit, "lost": w.Lost} {
		out.set(workersByState, float64(n), state)
	}
	out.set(voters, float64(c.Voters))
	if c.Webhook {
		out.set(webhookPending, float64(c.Unreported))
	}
	for _, j := range c.Jobs {
		j.show(out)
	}
}

func (j Job) show(out gauges) {
	out.set(jobPhase, 1, j.Job, j.Phase.Name(), j.Sweep)
	out.set(jobStep, float64(j.Step), j.Job)
	out.set(jobSteps, float64(j.Steps), j.Job)
	out.set(jobEpoch, float64(j.Epoch), j.Job)
	out.set(jobEpochs, float64(j.Epochs), j.Job)
	if j.HasTrainLoss {
		out.set(jobTrainLoss, j.TrainLoss, j.Job)
	}
	if j.HasTest {
		out.set(jobTestLoss, j.TestLoss, j.Job)
	}
	if accuracy, ok := j.Test().Metric(measure.Accuracy); ok {
		out.set(jobTestAccuracy, accuracy, j.Job)
	}
	if v := j.Validation; v != nil {
		out.set(jobValLoss, v.Loss, j.Job)
	}
	if accuracy, ok := j.Validation.Metric(measure.Accuracy); ok {
		out.set(jobValAccuracy, accuracy, j.Job)
	}
	for _, m := range j.TestMeasured.GetMetrics() {
		out.set(jobTestMetric, m.Value, j.Job, m.Name)
	}
	for _, m := range j.Validation.GetMeasured().GetMetrics() {
		out.set(jobValMetric, m.Value, j.Job, m.Name)
	}
	if !j.Phase.Running() { // its mean speed would count in the cluster's sum
		return
	}
	out.set(jobSpeed, j.ImagesPerSecond, j.Job)
	out.set(jobWorkers, float64(j.Workers), j.Job)
	out.set(jobDisplaced, oneIf(j.Displaced), j.Job)
	out.set(jobInRound, oneIf(j.InRound), j.Job)
}

// atScrape is a collector whose series come and go.
type atScrape func(gauges)

func (atScrape) Describe(chan<- *prometheus.Desc)       {}
func (f atScrape) Collect(out chan<- prometheus.Metric) { f(out) }

type gauges chan<- prometheus.Metric

func (out gauges) set(d *prometheus.Desc, value float64, labels ...string) {
	out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
