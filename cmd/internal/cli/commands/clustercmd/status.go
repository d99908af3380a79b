package clustercmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/apitext"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

func statusCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:   "status",
		Short: "Show coordinators and workers",
		Long: `Shows which coordinator leads, which ones are reachable and connected to NATS,
and what each worker computes. The stage of a coordinator is "joining" while it
still copies data, "ready" just before it gets a vote, and then "voter".

The second line says how many more coordinators may fail. A voter that does not
answer, or that lags behind the leader's log, counts as failed.

A last table lists the machines that are drained or have had repeated faults.
A "hung" worker responds, but makes no progress. A machine that is "backed off"
gets no job until its next trial, and is then "on trial".`,
		Example: "  coordinator cluster status --addr 10.0.0.5:7070",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return r.With(func(cl *client.Client) error {
				s, err := cl.Cluster(c.Context())
				if err != nil {
					return err
				}
				return o.Show(c, clusterOf(s), func(w io.Writer) error { return PrintCluster(w, s) })
			})
		},
	})
}

// PrintCluster prints the tables of `cluster status`.
func PrintCluster(w io.Writer, s *api.ClusterStatus) error {
	leader := cmp.Or(s.GetLeader(), "none")
	out := cli.Printer{To: w}
	out.Printf("cluster %s, leader %s, term %d\n", s.GetCluster(), leader, s.GetTerm())
	if tolerance := apitext.FaultTolerance(s); tolerance != "" {
		out.Printf("%s\n", tolerance)
	}
	out.Printf("\n")
	rows := [][]string{{"COORDINATOR", "ADDRESS", "RAFT", "STAGE", "REACHABLE", "NATS", "JOB", "STATE", "RELEASE", "PAGE", "PROBLEM"}}
	for _, r := range s.GetReplicas() {
		rows = append(rows, []string{
			r.GetId(), r.GetAddress(), r.GetRaftAddress(), r.GetStage(), yesNo(r.GetReachable()), yesNo(r.GetNats()),
			r.GetJob(), heldStep(r.GetJob(), r.GetStep()), r.GetRelease(), pageCell(r.GetPage()), r.GetProblem(),
		})
	}
	out.Table(layout.Table{Wrapped: []string{"PROBLEM"}, Second: "JOB"}, rows)
	if len(s.GetWorkers()) == 0 {
		out.Printf("\nno workers: start some with `worker`\n")
		return out.Err
	}
	out.Printf("\n")
	rows = [][]string{{"WORKER", "THREADS", "JOB", "STATE", "MICRO-BATCHES", "DOWNLOADED", "PROBLEM"}}
	for _, k := range s.GetWorkers() {
		rows = append(rows, []string{
			k.GetId(), fmt.Sprint(k.GetThreads()), k.GetJob(), text.If(!k.GetReserve(), heldStep(k.GetJob(), k.GetStep())),
			shareOf(k), runs.Loading(k), k.GetProblem(),
		})
	}
	if !slices.ContainsFunc(s.GetWorkers(), func(k *api.WorkerStatus) bool { return k.Loading != nil }) {
		rows = lists.Map(rows, func(row []string) []string { return slices.Delete(row, 5, 6) })
	}
	out.Table(layout.Table{Wrapped: []string{"PROBLEM"}}, rows)
	if rows := conditionRows(s.GetWorkers()); len(rows) > 1 {
		out.Printf("\n")
		out.Table(layout.Table{Wrapped: []string{"REASON"}}, rows)
	}
	return out.Err
}

// conditionRows returns the table of the machines' drains and faults.
func conditionRows(workers []*api.WorkerStatus) [][]string {
	rows := [][]string{{"MACHINE", "CONDITION", "REASON"}}
	for _, w := range apitext.OnePerMachine(workers) {
		for _, c := range apitext.ConditionsOf(w) {
			rows = append(rows, []string{apitext.MachineOf(w), c.Words(), c.Detail})
		}
	}
	return rows
}

// pageCell returns the URL of a coordinator's web UI, or the command that prints a link if the URL alone is refused.
func pageCell(page *api.WebPage) string {
	if page.GetNeedsToken() {
		return "see `job web --link`"
	}
	return page.GetUrl()
}

// heldStep returns the step of the state that a process holds, "" if it has no job.
func heldStep(job string, step uint64) string { return text.If(job != "", fmt.Sprint(step)) }

// shareOf lists a worker's micro-batches.
func shareOf(w *api.WorkerStatus) string {
	if w.GetReserve() {
		return "in reserve"
	}
	spans := lists.Map(rangesOf(w), func(r rangeJSON) string { return text.Span(r.Low, r.High) })
	return strings.Join(spans, ",")
}

// rangesOf returns a worker's micro-batches.
func rangesOf(w *api.WorkerStatus) []rangeJSON {
	return lists.Map(w.GetRanges(), func(r *api.Block) rangeJSON { return rangeJSON{r.GetLow(), r.GetHigh()} })
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// ClusterJSON is what `cluster status` and the commands that change the members print.
type ClusterJSON struct {
	Cluster            string        `json:"cluster"`
	Leader             string        `json:"leader"`
	Term               uint64        `json:"term"`
	ArithmeticVersion  uint32        `json:"arithmetic_version"`
	SurvivableFailures *uint32       `json:"survivable_failures,omitempty"` // absent without a leader
	Replicas           []replicaJSON `json:"replicas"`
	Workers            []workerJSON  `json:"workers"`
}

type replicaJSON struct {
	ID          string `json:"replica"`
	Address     string `json:"address"`
	RaftAddress string `json:"raft_address"`
	Stage       string `json:"stage"` // joining, ready, voter
	Reachable   bool   `json:"reachable"`
	NATS        bool   `json:"nats"`
	Job         string `json:"job,omitempty"`
	Step        uint64 `json:"step"`
	Release     string `json:"release,omitempty"`
	Page        string `json:"url,omitempty"` // its URL
	Problem     string `json:"problem,omitempty"`

	LagSeconds     float64 `json:"lag_seconds,omitempty"`
	MissingEntries uint64  `json:"missing_entries,omitempty"`
}

type workerJSON struct {
	ID      string      `json:"worker"`
	Job     string      `json:"job,omitempty"`
	Step    uint64      `json:"step"`
	Threads uint32      `json:"threads"`
	Low     uint32      `json:"low"` // of the first range
	High    uint32      `json:"high"`
	Ranges  []rangeJSON `json:"ranges,omitempty"` // of its micro-batches
	Reserve bool        `json:"reserve,omitempty"`
	Problem string      `json:"problem,omitempty"`

	DownloadedBytes uint64  `json:"downloaded_bytes,omitempty"`
	DataWaitSeconds float64 `json:"data_wait_seconds,omitempty"`

	Machine string             `json:"machine,omitempty"`
	Health  *machineHealthJSON `json:"health,omitempty"`
	Drain   *machineDrainJSON  `json:"drain,omitempty"`
}

type machineHealthJSON struct {
	Condition    string  `json:"condition"`
	Cause        string  `json:"cause"`
	Reason       string  `json:"reason"`
	RetrySeconds float64 `json:"retry_seconds,omitempty"`
}

type machineDrainJSON struct {
	Condition string `json:"condition"`
	Reason    string `json:"reason,omitempty"`
	By        string `json:"drained_by,omitempty"`
	Time      string `json:"time,omitempty"`
}

func healthOf(w *api.WorkerStatus) *machineHealthJSON {
	h := w.GetHealth()
	if h == nil {
		return nil
	}
	return &machineHealthJSON{h.GetState(), h.GetCause(), h.GetReason(), h.GetRetrySeconds()}
}

func drainOf(w *api.WorkerStatus) *machineDrainJSON {
	d := w.GetDrain()
	if d == nil {
		return nil
	}
	return &machineDrainJSON{apitext.DrainOf(w).State, d.GetReason(), d.GetBy(), text.Instant(d.GetUnixNanos())}
}

type rangeJSON struct {
	Low  uint32 `json:"low"`
	High uint32 `json:"high"`
}

func clusterOf(s *api.ClusterStatus) ClusterJSON {
	j := ClusterJSON{
		Cluster: s.GetCluster(), Leader: s.GetLeader(), Term: s.GetTerm(), ArithmeticVersion: s.GetArithmeticVersion(),
		SurvivableFailures: s.SurvivableFailures, Replicas: []replicaJSON{}, Workers: []workerJSON{},
	}
	for _, r := range s.GetReplicas() {
		j.Replicas = append(j.Replicas, replicaJSON{
			r.GetId(), r.GetAddress(), r.GetRaftAddress(), r.GetStage(), r.GetReachable(), r.GetNats(), r.GetJob(), r.GetStep(), r.GetRelease(), r.GetPage().GetUrl(), r.GetProblem(),
			r.GetLagSeconds(), r.GetMissingEntries(),
		})
	}
	for _, w := range s.GetWorkers() {
		j.Workers = append(j.Workers, workerJSON{
			w.GetId(), w.GetJob(), w.GetStep(), w.GetThreads(), w.GetLow(), w.GetHigh(), rangesOf(w), w.GetReserve(), w.GetProblem(),
			w.GetLoading().GetBytes(), time.Duration(w.GetLoading().GetWaitedNanos()).Seconds(),
			apitext.MachineOf(w), healthOf(w), drainOf(w),
		})
	}
	return j
}
