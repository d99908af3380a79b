package lab

import (
	"fmt"
	"math"

	"convoy/internal/text"
)

// ScalingPoint is the result of one number of workers and coordinators.
type ScalingPoint struct {
	Replicas     int     `json:"replica_count"`
	Workers      int     `json:"worker_count"`
	Batch        int     `json:"batch"` // of a step
	MicroBatches int     `json:"micro_batches"`
	Pinned       bool    `json:"pinned"` // each worker had cores of its own
	ImagesPerSec float64 `json:"images_per_second"`
	Min          float64 `json:"min_images_per_second"` // images/s
	Max          float64 `json:"max_images_per_second"`
	StepSeconds  float64 `json:"step_seconds"`
	SpeedUp      float64 `json:"speed_up"`   // over the Baseline with as many replicas
	Efficiency   float64 `json:"efficiency"` // speed-up over workers
	// Shares of the workers' time: computing; waiting for the partials of others;
	// the rest, which is sending, the leader's work, receiving and applying.
	Compute       float64 `json:"compute"`
	Wait          float64 `json:"wait"`
	Communication float64 `json:"communication"`
	Steps         int     `json:"measured_steps"` // measured
	// OverheadSeconds is StepSeconds without the time in which a worker computes or sleeps.
	OverheadSeconds float64 `json:"besides_seconds"`
	// CPUSeconds is the CPU time of the whole machine in a step. CoreLoad is the same without the
	// computation, relative to what all cores offer in OverheadSeconds: from about 1 on, the cores
	// limit the step and not the links. Only clusters that Scaling starts on Linux have both.
	CPUSeconds float64 `json:"cpu_seconds,omitempty"`
	CoreLoad   float64 `json:"core_load,omitempty"`
	AddedBy    Adder   `json:"added_by"`
	AddedWhy   string  `json:"added_why,omitempty"` // the leader added in place of the workers
	// Digest names the state after DigestStep steps: c(t) of the ledger.
	Digest     string `json:"digest"`
	DigestStep int    `json:"digest_step"`
	// Traffic is nil without ScalingOptions.Link.
	Traffic *Traffic `json:"traffic,omitempty"`
	// ComputedBy names the workers that had a share in any measured step.
	ComputedBy []string `json:"computed_by"`
	// Busy is the number of workers with a share, as a mean over the measured steps.
	Busy float64 `json:"busy_workers"`
	// These two are SpeedUp and Efficiency relative to the TrainBaseline, which needs no link.
	SpeedUpOverTrain    float64 `json:"speed_up_over_train"`
	EfficiencyOverTrain float64 `json:"efficiency_over_train"`

	chains       [][]byte
	timings      timings
	usable       int     // workers that the micro-batches can occupy, at most Workers
	largestShare float64 // the busiest worker's fraction of the examples
	exampleSleep float64 // seconds of simulated computation for an example
	others       float64 // cores of this machine that other programs used just before
}

// isTrain reports whether the point is the measurement of a TrainBaseline, which has no cluster.
func (p ScalingPoint) isTrain() bool { return p.Replicas == 0 }

// Size names the point's cluster, or `train`.
func (p ScalingPoint) Size() string {
	if p.isTrain() {
		return "`train` on one machine"
	}
	return text.NumberOf(p.Replicas, "coordinator") + ", " + text.NumberOf(p.Workers, "worker")
}

// BusyText rounds Busy for tables and sentences.
func (p ScalingPoint) BusyText() string { return fmt.Sprint(math.Round(10*p.Busy) / 10) }

// ScalingResult has all points.
type ScalingResult struct {
	Model           string         `json:"model"`
	Data            string         `json:"data,omitempty"`    // of a Subject
	Cluster         string         `json:"cluster,omitempty"` // name of an Existing one
	Mode            ScalingMode    `json:"mode"`
	Threads         int            `json:"threads"`          // 0 if the workers differ
	SimulateSeconds float64        `json:"simulate_seconds"` // 0: workers computed
	Link            string         `json:"link,omitempty"`   // rate of each process's network link
	Loss            float64        `json:"packet_loss,omitempty"`
	Delay           float64        `json:"link_delay_seconds,omitempty"`
	CPUs            int            `json:"cpus"`     // 0 with Cluster
	Warnings        []string       `json:"warnings"` // known beforehand
	Points          []ScalingPoint `json:"points"`
	// OneHash is true if all points have the same digest, as they must in strong mode.
	OneHash bool `json:"one_hash"`
	// Disturbances are signs in the points that the figures are not what the cluster can do.
	Disturbances []string `json:"disturbances,omitempty"`
	Verdict      string   `json:"verdict"`
	Problem      string   `json:"problem,omitempty"` // why points are missing
	// WorkerLinks are those of the first workers, if links differ. All other processes have Link.
	WorkerLinks []WorkerLink `json:"worker_links,omitempty"`
	// Baselines has an entry for each number of coordinators.
	Baselines []Baseline `json:"baselines"`
	// Train is what one machine achieves without a cluster.
	Train TrainBaseline `json:"train"`

	survey     timings  // of an Existing cluster
	unsurveyed []string // its workers of unknown speed
}

// WorkerLink is the rate of one worker's network link.
type WorkerLink struct {
	Worker string `json:"worker"`
	Link   string `json:"link"`
}

// compare corrects the baselines, computes speed-up and efficiency, and compares the digests.
func (r *ScalingResult) compare() {
	for i := range r.Baselines {
		r.Baselines[i].correct(r.Points, r.survey)
	}
	r.Train.correct(r.Baselines, r.survey)
	last := len(r.Points[0].chains)
	for _, p := range r.Points {
		last = min(last, len(p.chains))
	}
	digests := map[string]bool{}
	for i := range r.Points {
		p := &r.Points[i]
		p.SpeedUp = p.ImagesPerSec / r.baseline(p.Replicas).ImagesPerSec
		p.Efficiency = p.SpeedUp / float64(p.Workers)
		p.SpeedUpOverTrain = p.ImagesPerSec / r.Train.ImagesPerSec
		p.EfficiencyOverTrain = p.SpeedUpOverTrain / float64(p.Workers)
		p.DigestStep = last
		if last > 0 {
			p.Digest = fmt.Sprintf("%x", p.chains[last-1])
		}
		digests[p.Digest] = true
	}
	r.OneHash = len(digests) == 1 && last > 0
}
