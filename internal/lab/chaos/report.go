package chaos

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/text"
)

// Report is the result of Run. `coordinator chaos -o json` prints it.
type Report struct {
	Passed          bool     `json:"passed"`
	Problems        []string `json:"problems"` // why it did not pass
	ReferenceDigest string   `json:"reference_digest"`
	Digest          string   `json:"digest"`
	Equal           bool     `json:"equal"` // the digests, and the chain after every step
	// FirstDifference is the first step whose gradient differs; null without one.
	FirstDifference *uint64 `json:"first_different_step"`
	Steps           uint64  `json:"steps"`      // of the sequence, evaluations included
	StepsLost       int     `json:"steps_lost"` // missing from the ledger or in it twice
	Seed            uint64  `json:"seed"`
	Replicas        int     `json:"replica_count"`
	Workers         int     `json:"worker_count"`
	Threads         int     `json:"threads"` // of each worker

	Faults map[Kind]int `json:"faults"` // injected while the job ran
	// The recovery time is the longest wait for one of the first three steps after a
	// fault, measured on the links between coordinators and NATS. It includes the time
	// that the fault lasts.
	RecoveryP50Seconds float64           `json:"recovery_p50_seconds"`
	RecoveryP99Seconds float64           `json:"recovery_p99_seconds"`
	Recovery           map[Kind]Recovery `json:"recovery"`
	StepSeconds        float64           `json:"step_seconds"` // median time of a step of the reference run

	ReferenceSeconds float64 `json:"reference_seconds"` // of the job
	Seconds          float64 `json:"seconds"`
	Reassigned       int     `json:"reassigned"` // steps whose blocks went to other workers than before
	Timeline         []Event `json:"timeline"`

	Logs string `json:"logs,omitempty"` // the folder with the logs of all processes, if it was kept
}

// Recovery has the recovery times of one kind of fault.
type Recovery struct {
	P50Seconds float64 `json:"p50_seconds"`
	P99Seconds float64 `json:"p99_seconds"`
	MaxSeconds float64 `json:"max_seconds"`
}

// Event is one fault.
type Event struct {
	ElapsedSeconds  float64 `json:"elapsed_seconds"` // since the job was submitted
	Step            int     `json:"step"`            // steps published before
	Kind            Kind    `json:"kind"`
	Target          string  `json:"target"`
	RecoverySeconds float64 `json:"recovery_seconds"`
}

func newReport(o Options) Report {
	r := Report{
		Seed: o.Seed, Replicas: o.Cluster.Replicas, Workers: o.Cluster.Workers, Threads: max(o.Cluster.Threads, 1),
		Problems: []string{}, Faults: map[Kind]int{}, Recovery: map[Kind]Recovery{}, Timeline: []Event{},
	}
	for _, k := range o.Kinds {
		r.Faults[k] = 0
	}
	return r
}

// reference records the undisturbed run.
func (r *Report) reference(o outcome) {
	r.ReferenceDigest, r.Steps = o.status.GetDigest(), o.steps()
	r.ReferenceSeconds, r.StepSeconds = seconds(o.status), rounded(o.progress.typical())
}

func seconds(s *api.JobStatus) float64 {
	return float64(s.GetEndedUnixNanos()-s.GetStartedUnixNanos()) / 1e9
}

func (r *Report) add(e Event) {
	r.Faults[e.Kind]++
	r.Timeline = append(r.Timeline, e)
}

// judge compares the runs and lists the problems.
func (r *Report) judge(o Options, got, reference outcome) {
	r.Digest, r.Seconds = got.status.GetDigest(), seconds(got.status)
	r.FirstDifference = firstDifference(got.rows, reference.rows)
	r.Equal = r.Digest == r.ReferenceDigest && r.FirstDifference == nil
	r.StepsLost = lost(got.rows, r.Steps)
	r.Reassigned = reassigned(got.rows)
	r.figures()
	if r.Digest == "" || !r.Equal {
		r.problem("the digest is %q, without faults %q", r.Digest, r.ReferenceDigest)
	}
	if r.FirstDifference != nil {
		r.problem("step %d is the first that differs: see `coordinator job diff`", *r.FirstDifference)
	}
	if pooled := got.status.GetCrossValidation(); !proto.Equal(pooled, reference.status.GetCrossValidation()) {
		r.problem("the result of the folds differs from that without faults%s", text.If(pooled == nil, ": "+got.status.GetReason()))
	}
	if r.StepsLost > 0 {
		r.problem("%d of %d steps are missing from the ledger or in it twice", r.StepsLost, r.Steps)
	}
	var short []string
	for _, k := range o.Kinds {
		if r.Faults[k] < o.Times {
			short = append(short, fmt.Sprintf("%s (%d of %d)", k, r.Faults[k], o.Times))
		}
	}
	if len(short) > 0 {
		r.problem("the job was too short for %s: it has %d steps, give it about %d", strings.Join(short, ", "), r.Steps, r.wanted(o))
	}
	r.Passed = len(r.Problems) == 0
}

func (r *Report) problem(format string, args ...any) {
	r.Problems = append(r.Problems, fmt.Sprintf(format, args...))
}

// wanted estimates how many steps the job needs for all faults: twice as many for each
// fault as this run took.
func (r *Report) wanted(o Options) uint64 {
	injected := len(r.Timeline)
	return 2 * r.Steps * uint64(o.Times*len(o.Kinds)) / uint64(max(injected, 1))
}

// figures computes the quantiles of the recovery times.
func (r *Report) figures() {
	var all []time.Duration
	byKind := map[Kind][]time.Duration{}
	for _, e := range r.Timeline {
		d := time.Duration(e.RecoverySeconds * float64(time.Second))
		all = append(all, d)
		byKind[e.Kind] = append(byKind[e.Kind], d)
	}
	r.RecoveryP50Seconds, r.RecoveryP99Seconds = rounded(quantile(all, 0.5)), rounded(quantile(all, 0.99))
	for kind, list := range byKind {
		r.Recovery[kind] = Recovery{P50Seconds: rounded(quantile(list, 0.5)), P99Seconds: rounded(quantile(list, 0.99)), MaxSeconds: rounded(quantile(list, 1))}
	}
}

// firstDifference returns the first step after which the chains differ, or that only one
// of the ledgers has; nil if there is none.
func firstDifference(a, b []*api.LedgerRow) *uint64 {
	chains := func(rows []*api.LedgerRow) (map[uint64][]byte, uint64) {
		m, end := map[uint64][]byte{}, uint64(0)
		for _, row := range rows {
			m[row.GetStep()] = row.GetChain()
			end = max(end, row.GetStep()+1)
		}
		return m, end
	}
	ours, endA := chains(a)
	theirs, endB := chains(b)
	for step := range max(endA, endB) {
		if !bytes.Equal(ours[step], theirs[step]) {
			return &step
		}
	}
	return nil
}

// lost counts the steps that have no row, rows that repeat a step, and rows beyond the
// last step.
func lost(rows []*api.LedgerRow, steps uint64) int {
	seen := map[uint64]bool{}
	n := 0
	for _, row := range rows {
		if seen[row.GetStep()] || row.GetStep() >= steps {
			n++
		}
		seen[row.GetStep()] = true
	}
	for step := range steps {
		if !seen[step] {
			n++
		}
	}
	return n
}

// reassigned counts the steps whose blocks went to other workers than in the previous
// step of the same kind (training or evaluation).
func reassigned(rows []*api.LedgerRow) int {
	n := 0
	before := map[bool]string{}
	for _, row := range rows {
		shares := sharesOf(row)
		if last, any := before[row.GetEvaluation()]; any && last != shares {
			n++
		}
		before[row.GetEvaluation()] = shares
	}
	return n
}

func sharesOf(row *api.LedgerRow) string {
	var list []string
	for _, s := range row.GetShares() {
		worker := "?"
		if int(s.GetWorker()) < len(row.GetWorkers()) {
			worker = row.GetWorkers()[s.GetWorker()]
		}
		list = append(list, fmt.Sprintf("%03d-%03d %s", s.GetLow(), s.GetHigh(), worker))
	}
	slices.Sort(list)
	return strings.Join(list, "\n")
}

// quantile returns the nearest-rank quantile q of the values, 0 if there are none.
func quantile(values []time.Duration, q float64) time.Duration {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[max(int(math.Ceil(q*float64(len(sorted)))), 1)-1]
}

// rounded returns a time in seconds, rounded to a tenth of a millisecond.
func rounded(d time.Duration) float64 { return math.Round(float64(d)/1e5) / 1e4 }
