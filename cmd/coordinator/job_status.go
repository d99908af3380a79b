package main

import (
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/cli/layout"
	"convoy/internal/text"
)

func jobStatusCommand(r *remote) *cobra.Command {
	var o output
	var why bool
	c := &cobra.Command{
		Use:     "status JOB",
		Short:   "Show the status of a job",
		Long:    "Shows a job's phase, progress, loss, accuracy and digest, and why it waits.",
		Example: "  coordinator job status lenet-relu-k3v9qa\n  coordinator job status lenet-relu-k3v9qa -o json | jq .test_accuracy",
		Args:    one(aJob),
		RunE: func(c *cobra.Command, args []string) error {
			return r.with(func(cl *client.Client) error {
				s, err := cl.Status(c.Context(), args[0])
				if err != nil {
					return err
				}
				if why && o != jsonOutput {
					return printWhy(c.OutOrStdout(), s)
				}
				return showStatus(c, cl, o, s, dataOf([]byte(s.GetRecipe())))
			})
		},
	}
	c.Flags().BoolVar(&why, "why", false, "show where the time of the last steps went, and what would make them faster")
	o.flag(c)
	return c
}

func showStatus(c *cobra.Command, cl *client.Client, o output, s *api.JobStatus, about dataJSON) error {
	w, advice := c.OutOrStdout(), adviceFor(s, cl.Rows(c.Context(), s.GetJob(), 0))
	if o == jsonOutput {
		j := statusOf(s)
		j.dataJSON, j.Advice = about, advice
		return writeJSON(w, j)
	}
	if err := printStatus(w, s, about); err != nil || advice == "" {
		return err
	}
	_, err := fmt.Fprintln(w, "\n"+advice)
	return err
}

// adviceFor returns the advice for a cluster's job that has finished. If its record cannot
// be read, there is none: the status is worth showing without it.
func adviceFor(s *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error]) string {
	if s.GetPhase() != api.Phase_PHASE_FINISHED {
		return ""
	}
	h, err := historyFrom(s, rows)
	if err != nil {
		return ""
	}
	return h.advice(commandLine("job", "submit", "JOB.yaml"))
}

func printStatus(w io.Writer, s *api.JobStatus, about dataJSON) error {
	phase := text.Phase(s.GetPhase())
	if s.GetReason() != "" {
		phase += ": " + strings.TrimPrefix(s.GetReason(), phase+": ")
	}
	rows := [][]string{
		{"job", s.GetJob()},
		{"phase", phase},
		{"data", about.String()},
		{"epoch", text.Of(s.GetEpoch(), s.GetEpochs())},
		{"step", text.Of(s.GetStep(), s.GetSteps())},
		{"committed", fmt.Sprint(s.GetCommitted())},
		{"loss", text.TrainLoss(s)}, // of the last step; an epoch's mean is its train loss
		{"test loss", text.TestLoss(s)},
		{"test accuracy", text.Accuracy(s)},
		{"test top-5", text.Top5(s)},
		{"images/s", text.Rate(s.GetImagesPerSecond())},
		{"workers", workers(s)},
		{"digest", text.At(s.GetDigest(), s.GetDigestStep())},
		{"checkpoint", text.At(s.GetCheckpointSha256(), s.GetCheckpointStep())},
		{"recipe", s.GetRecipeHash()},
		{"submitted", text.Local(s.GetSubmittedUnixNanos())},
		{"started", text.Local(s.GetStartedUnixNanos())},
		{"ended", text.Local(s.GetEndedUnixNanos())},
	}
	for _, row := range [][]string{
		{"best", bestOf(s).String()},
		{"sums", s.GetSums()},
		{"scaling", s.GetScaling()},
		{"owner", s.GetOwner()},
		{"priority", fmt.Sprint(s.GetPriority())},
		{"sweep", s.GetSweep()},
		{"tags", tagsOf(s)},
	} {
		if row[1] != "" {
			rows = append(rows, []string{row[0], data.Printable(row[1])})
		}
	}
	return layout.Pairs(w, append(rows, notesRows(s.GetNotes())...))
}

// workers returns how many workers compute, or took part in a job that has ended, and what
// each has contributed.
func workers(s *api.JobStatus) string {
	parts := []string{}
	for _, id := range slices.Sorted(maps.Keys(s.GetWorkersUsed())) {
		parts = append(parts, fmt.Sprintf("%s %d", id, s.GetWorkersUsed()[id]))
	}
	count := fmt.Sprint(s.GetWorkers())
	if s.GetPhase().Ended() {
		count = text.Grouped(len(parts))
	}
	if len(parts) == 0 {
		return count
	}
	return fmt.Sprintf("%s (partials: %s)", count, strings.Join(parts, ", "))
}

// statusJSON is what -o json prints. Programs rely on its names and types. A value that does
// not exist yet is null or left out, never 0.
type statusJSON struct {
	Job   string `json:"job"`
	Name  string `json:"name"`
	Model string `json:"model,omitempty"`
	dataJSON
	Phase              string            `json:"phase"` // queued, running, pausing, paused, finished, failed, cancelled, suspect
	Reason             string            `json:"reason,omitempty"`
	Recipe             json.RawMessage   `json:"recipe,omitempty"`
	RecipeHash         string            `json:"recipe_hash"`
	Step               uint64            `json:"step"`  // done, evaluations included
	Steps              uint64            `json:"steps"` // of the whole job
	Committed          uint64            `json:"committed"`
	TrainingSteps      uint64            `json:"training_steps"`
	TrainingStepsTotal uint64            `json:"training_steps_total"`
	Epoch              uint32            `json:"epoch"` // 1-based
	Epochs             uint32            `json:"epochs"`
	TrainLoss          *float64          `json:"train_loss"`
	TestAccuracy       *float64          `json:"test_accuracy"` // 0 to 1
	TestLoss           *float64          `json:"test_loss"`
	TestTop5           *float64          `json:"test_top5"` // 0 to 1; null with 5 classes or fewer
	ImagesPerSecond    float64           `json:"images_per_second"`
	Digest             string            `json:"digest,omitempty"`
	DigestStep         uint64            `json:"digest_step"`
	Workers            uint32            `json:"workers" common:"worker_count"`
	WorkersUsed        map[string]uint64 `json:"workers_used"`      // accepted partials
	Sums               string            `json:"sums,omitempty"`    // who adds the gradients
	Scaling            string            `json:"scaling,omitempty"` // what more workers gain
	Timing             *timingJSON       `json:"timing,omitempty"`
	Submitted          string            `json:"submitted,omitempty"`
	Started            string            `json:"started,omitempty"`
	Ended              string            `json:"ended,omitempty"`
	CheckpointSHA256   string            `json:"checkpoint_sha256,omitempty"`
	CheckpointStep     uint64            `json:"checkpoint_step"`
	Best               *bestJSON         `json:"best,omitempty"`
	StoppedEarly       bool              `json:"stopped_early,omitempty"`
	Owner              string            `json:"owner,omitempty"`
	Priority           int32             `json:"priority"`
	Sweep              string            `json:"sweep,omitempty"`
	Tags               []string          `json:"tags"`
	Notes              string            `json:"notes,omitempty"`
	JobFile            string            `json:"job_file"`
	Advice             string            `json:"advice,omitempty"` // if the network did not learn
}

// bestJSON describes the best checkpoint.
type bestJSON struct {
	Epoch        uint32  `json:"epoch"`
	Step         uint64  `json:"step"`
	TestAccuracy float64 `json:"test_accuracy"` // 0 to 1
	TestLoss     float64 `json:"test_loss"`
	SHA256       string  `json:"checkpoint_sha256,omitempty"`
	File         string  `json:"model_file,omitempty"` // in the folder of a run
}

// bestOf returns nil for a job without a best checkpoint.
func bestOf(s *api.JobStatus) *bestJSON {
	b := s.GetBest()
	if b == nil {
		return nil
	}
	return &bestJSON{Epoch: b.Epoch, Step: b.Step, TestAccuracy: b.TestAccuracy, TestLoss: b.TestLoss, SHA256: s.GetBestSha256()}
}

func (b *bestJSON) String() string {
	if b == nil {
		return ""
	}
	return fmt.Sprintf("epoch %d, test accuracy %s, test loss %s", b.Epoch, text.Percent(b.TestAccuracy), text.Loss(b.TestLoss))
}

func statusOf(s *api.JobStatus) statusJSON {
	j := statusJSON{
		Job: s.GetJob(), Name: s.GetName(), dataJSON: dataOf([]byte(s.GetRecipe())), Phase: text.Phase(s.GetPhase()), Reason: s.GetReason(),
		RecipeHash: s.GetRecipeHash(),
		Step:       s.GetStep(), Steps: s.GetSteps(), Committed: s.GetCommitted(),
		TrainingSteps: s.GetTrainingSteps(), TrainingStepsTotal: s.GetTrainingStepsTotal(),
		Epoch: s.GetEpoch(), Epochs: s.GetEpochs(),
		ImagesPerSecond: s.GetImagesPerSecond(),
		Digest:          s.GetDigest(), DigestStep: s.GetDigestStep(),
		Workers: s.GetWorkers(), WorkersUsed: s.GetWorkersUsed(), Sums: s.GetSums(), Scaling: s.GetScaling(), Timing: timingOf(s.GetTiming()),
		Submitted: text.Instant(s.GetSubmittedUnixNanos()), Started: text.Instant(s.GetStartedUnixNanos()), Ended: text.Instant(s.GetEndedUnixNanos()),
		CheckpointSHA256: s.GetCheckpointSha256(), CheckpointStep: s.GetCheckpointStep(),
		Best: bestOf(s), StoppedEarly: s.GetStoppedEarly(), JobFile: s.GetJobFile(),
		Owner: s.GetOwner(), Priority: s.GetPriority(), Sweep: s.GetSweep(), Tags: s.GetTags(), Notes: s.GetNotes(),
	}
	var recipe struct{ Model string }
	if json.Unmarshal([]byte(s.GetRecipe()), &recipe) == nil {
		j.Model, j.Recipe = recipe.Model, json.RawMessage(s.GetRecipe())
	}
	if s.GetHasTrainLoss() {
		j.TrainLoss = &s.TrainLoss
	}
	if s.GetHasTest() {
		j.TestAccuracy, j.TestLoss = &s.TestAccuracy, &s.TestLoss
	}
	if s.GetHasTestTop5() {
		j.TestTop5 = &s.TestTop5
	}
	return j
}
