package jobcmd

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/jsonout"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

// Steps is the --steps flag: the steps [From, To) of a job. If To is −1, it means the last one.
type Steps struct{ From, To int }

func (s *Steps) flag(c *cobra.Command, usage string) {
	*s = Steps{0, -1}
	c.Flags().Var(s, "steps", usage)
}

func (s *Steps) String() string {
	if *s == (Steps{0, -1}) {
		return ""
	}
	if s.To < 0 {
		return fmt.Sprintf("%d:", s.From)
	}
	return fmt.Sprintf("%d:%d", s.From, s.To)
}

func (s *Steps) Type() string { return "A:B" }

func (s *Steps) Set(text string) error {
	a, b, ranged := strings.Cut(text, ":")
	from, err := bound(a, 0)
	to, err2 := bound(b, -1)
	if !ranged {
		from, err = bound(a, -1)
		to, err2 = from+1, nil
	}
	if err != nil || err2 != nil || from < 0 || to >= 0 && to <= from {
		return fmt.Errorf("want A:B, the steps from A to B−1, such as 100:200; 100: for all from 100 on, :200 for those below 200, or 100 for that one")
	}
	*s = Steps{from, to}
	return nil
}

// bound parses one end of a range, which is unset if it is left out.
func bound(text string, unset int) (int, error) {
	if text == "" {
		return unset, nil
	}
	n, err := strconv.ParseUint(text, 10, 40)
	return int(n), err
}

func ledgerCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var wanted Steps
	c := &cobra.Command{
		Use:   "ledger JOB|SWEEP|RUN",
		Short: "Print the ledger, the audit log of every step",
		Long: `Prints the ledger of a cluster's job or of a run's folder. Each committed step
has a row with its loss, its time, its chain (a running hash of the recipe and
all gradients), and with the micro-batches that each worker computed. "Audited"
blocks were also computed by a second worker, with the same result. The row of
an evaluation ends with its metrics.

SECONDS is the time when the step's gradient was sent, since the job's start or,
for a folder, since its first step. TOOK is the time since the previous step. If
no leader saw the gradient being sent, both use the time of the Raft log entry,
which covers about a tenth of a second. -o json prints one JSON object on each
line.`,
		Example: `  coordinator job ledger lenet-relu-k3v9qa --steps 700:
  coordinator job ledger runs/lenet-relu-1 --steps 100:110 -o json`,
		Args: cli.One(remote.ARun),
		RunE: func(c *cobra.Command, args []string) error {
			return r.WithRun(c, args[0], func(run runs.Run) error {
				before := uint64(max(0, wanted.From-1)) // needed for the time that the first step took
				rows := Timed(run.Rows(c.Context(), before), run.Began(), wanted)
				if o == cli.JSON {
					return ledgerJSON(c.OutOrStdout(), rows)
				}
				return PrintLedger(c.OutOrStdout(), rows)
			})
		},
	}
	wanted.flag(c, "range of steps to print, from A to B−1")
	o.Flag(c)
	return c
}

// timedRow is a row with its times.
type timedRow struct {
	*api.LedgerRow
	Since float64  // seconds from the job's start
	Took  *float64 // seconds since the previous step, nil if not known
}

// Timed returns the wanted rows with their times. If start is 0, time starts with the first
// row.
func Timed(rows iter.Seq2[*api.LedgerRow, error], start int64, wanted Steps) iter.Seq2[timedRow, error] {
	return func(yield func(timedRow, error) bool) {
		var before *api.LedgerRow
		for row, err := range rows {
			if err != nil {
				yield(timedRow{}, err)
				return
			}
			if wanted.To >= 0 && row.GetStep() >= uint64(wanted.To) {
				return
			}
			start = cmp.Or(start, row.DoneUnixNanos())
			t := timedRow{LedgerRow: row, Since: seconds(row.DoneUnixNanos() - start)}
			switch {
			case row.GetStep() == 0:
				t.Took = &t.Since
			case before != nil:
				t.Took = new(seconds(row.DoneUnixNanos() - before.DoneUnixNanos()))
			}
			before = row
			if row.GetStep() >= uint64(wanted.From) && !yield(t, nil) {
				return
			}
		}
	}
}

// seconds rounds to milliseconds.
func seconds(nanos int64) float64 { return time.Duration(nanos).Round(time.Millisecond).Seconds() }

// RowJSON is what -o json prints.
type RowJSON struct {
	Step           uint64      `json:"step"`
	Evaluation     bool        `json:"evaluation"`
	Validation     bool        `json:"validation,omitempty"` // the evaluation is of the validation examples
	Final          bool        `json:"final,omitempty"`      // the one test after validated epochs
	Blank          bool        `json:"blank,omitempty"`      // an evaluation without examples, which only ends the epoch
	Epoch          uint32      `json:"epoch"`                // 1-based
	Chain          string      `json:"chain"`                // after the step
	GradientDigest string      `json:"gradient_digest"`
	StateDigest    string      `json:"digest,omitempty"` // before the step, in steps that record it
	LossSum        float64     `json:"loss_sum"`
	Correct        uint32      `json:"correct"`
	Top5           uint32      `json:"top5_correct"`
	Examples       uint32      `json:"examples"`
	Shares         []shareJSON `json:"shares"`
	Time           string      `json:"time"`                // of the record
	Published      string      `json:"published,omitempty"` // when the gradient was sent
	Seconds        float64     `json:"elapsed_seconds"`     // from the job's start, or a folder's first step, until the gradient was sent
	Took           *float64    `json:"step_seconds"`        // seconds since the previous step
	Audited        uint32      `json:"audited,omitempty"`   // blocks that a second worker also computed
	RecordChain    string      `json:"record_chain"`
	measuredJSON
}

// measuredJSON holds the metrics computed from an evaluation's predictions. Rows of earlier
// releases lack it.
type measuredJSON struct {
	Metrics           scoring.Metrics `json:"metrics,omitempty"` // by name, other than loss and accuracy
	Commonest         *uint32         `json:"commonest_index,omitempty"`
	CommonestExamples uint32          `json:"commonest_examples,omitempty"`
	RarestExamples    uint32          `json:"rarest_examples,omitempty"`
	Occurring         uint32          `json:"occurring_count,omitempty"`
	Labels            uint32          `json:"label_count,omitempty"`
	Unpredicted       uint32          `json:"unpredicted_count,omitempty"` // number of classes that have examples but are never predicted
	FirstUnpredicted  []uint32        `json:"unpredicted_indices,omitempty"`
	Thresholds        []float64       `json:"thresholds,omitempty"` // probabilities
}

func measuredOf(m *api.Measured) measuredJSON {
	if m == nil {
		return measuredJSON{}
	}
	j := measuredJSON{
		Metrics: scoring.MetricsOf(&api.Scores{Measured: m}), Thresholds: scoring.Probabilities(m.Thresholds),
		CommonestExamples: m.CommonestExamples,
		RarestExamples:    m.RarestExamples, Occurring: m.Occurring, Labels: m.Labels, Unpredicted: m.Unpredicted, FirstUnpredicted: m.SomeUnpredicted,
	}
	if len(m.Targets) == 0 {
		j.Commonest = &m.Commonest
	}
	return j
}

// shareJSON is one partial: micro-batches [low, high) by a worker.
type shareJSON struct {
	Worker string `json:"worker"`
	Low    uint32 `json:"low"`
	High   uint32 `json:"high"`
}

func rowOf(r timedRow) RowJSON {
	j := RowJSON{
		Step: r.GetStep(), Evaluation: r.GetEvaluation(), Validation: r.GetValidation(), Final: r.GetFinal(), Blank: r.GetBlank(), Epoch: r.GetEpoch(),
		Chain: hex.EncodeToString(r.GetChain()), GradientDigest: hex.EncodeToString(r.GetGradientDigest()),
		StateDigest: hex.EncodeToString(r.GetStateDigest()),
		LossSum:     r.GetLossSum(), Correct: r.GetCorrect(), Top5: r.GetTop5(), Examples: r.GetExamples(),
		Time: text.Instant(r.GetUnixNanos()), Seconds: r.Since, Took: r.Took,
		Audited: r.GetAudited(), RecordChain: hex.EncodeToString(r.GetRecordChain()), measuredJSON: measuredOf(r.GetMeasured()),
	}
	if r.GetPublishedUs() > 0 {
		j.Published = text.Instant(r.DoneUnixNanos())
	}
	for _, s := range r.GetShares() {
		worker := "?" // the row is damaged
		if int(s.GetWorker()) < len(r.GetWorkers()) {
			worker = r.GetWorkers()[s.GetWorker()]
		}
		j.Shares = append(j.Shares, shareJSON{worker, s.GetLow(), s.GetHigh()})
	}
	return j
}

func ledgerJSON(w io.Writer, rows iter.Seq2[timedRow, error]) error {
	for row, err := range rows {
		if err != nil {
			return err
		}
		if err := jsonout.Line(w, rowOf(row)); err != nil {
			return err
		}
	}
	return nil
}

// ledgerBlock is the number of rows that are aligned together. A ledger can be long, and its
// first rows should not wait for the last ones.
const ledgerBlock = 256

func PrintLedger(w io.Writer, rows iter.Seq2[timedRow, error]) error {
	t := layout.Table{Wrapped: []string{"WORKERS"}, Optional: []string{"STATE", "EXAMPLES", "SECONDS"}, Growing: true}
	block := [][]string{{"STEP", "EPOCH", "LOSS", "EXAMPLES", "CHAIN", "STATE", "SECONDS", "TOOK", "WORKERS"}}
	for row, err := range rows {
		if err != nil {
			return err
		}
		block = append(block, ledgerCells(rowOf(row)))
		if len(block) == ledgerBlock {
			if err := t.Print(w, block); err != nil {
				return err
			}
			block = block[:1]
		}
	}
	return t.Print(w, block)
}

func ledgerCells(r RowJSON) []string {
	if r.Blank {
		r.Evaluation, r.Examples = false, 0
	}
	step := fmt.Sprint(r.Step) + text.If(r.Validation, " val") + text.If(r.Evaluation && !r.Validation, " test") + text.If(r.Blank, " end")
	mean, took := text.If(r.Examples > 0, text.Loss(r.LossSum/float64(r.Examples))), ""
	if r.Took != nil {
		took = fmt.Sprintf("%.3f", *r.Took)
	}
	who := lists.Map(r.Shares, func(s shareJSON) string { return s.Worker + " " + text.Span(s.Low, s.High) })
	if r.Audited > 0 {
		who = append(who, fmt.Sprintf("%d audited", r.Audited))
	}
	var metrics []string
	for _, m := range target.Metrics {
		if value, ok := r.Metrics[m.Name]; ok {
			metrics = append(metrics, m.Words+" "+m.Format(value))
		}
	}
	return []string{
		step, fmt.Sprint(r.Epoch), mean, fmt.Sprint(r.Examples), text.Short(r.Chain), text.Short(r.StateDigest),
		fmt.Sprintf("%.3f", r.Seconds), took, strings.Join(who, ", ") + text.If(metrics != nil, "; "+strings.Join(metrics, ", ")),
	}
}
