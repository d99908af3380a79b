package runs

import (
	"fmt"
	"slices"
	"strings"

	"convoy/api"
)

// A Caution says why a result may mislead. This file decides on them for runs, jobs, sweeps and the
// page.
type Caution struct {
	Kind   string   `json:"kind"`
	Chosen []string `json:"chosen,omitempty"` // for ChosenByTest
	Text   string   `json:"text"`             // cause and remedy, for people
}

// ChosenByTest is the kind of a caution for figures of examples that have chosen what they measure.
const ChosenByTest = "chosen_by_test"

// These are what test examples can choose.
const (
	chosenBest   = "best_epoch"
	chosenStop   = "early_stop"
	chosenTrials = "sweep"
)

var chosenWords = map[string]string{chosenBest: "the best epoch", chosenStop: "when to stop", chosenTrials: "among the sweep's trials"}

// CautionsOf returns the cautions of those jobs that have ended, each kind once.
func CautionsOf(jobs ...*api.JobStatus) []Caution {
	var chosen []string
	for _, s := range jobs {
		chosen = append(chosen, chosenIn(s)...)
	}
	slices.Sort(chosen)
	return chosenByTest(slices.Compact(chosen)...)
}

// chosenIn returns what a job's test examples chose. A best epoch that is the last one does not
// count: it would be reported anyway.
func chosenIn(s *api.JobStatus) (chosen []string) {
	if !s.GetPhase().Ended() || !s.GetHasTest() || s.GetValidation() != nil {
		return nil
	}
	if s.Best != nil && s.Best.Epoch != s.Epoch {
		chosen = append(chosen, chosenBest)
	}
	if s.Sweep != "" {
		chosen = append(chosen, chosenTrials)
	} else if s.StoppedEarly {
		chosen = append(chosen, chosenStop)
	}
	return chosen
}

// SweepCautions returns the cautions of a sweep. winner may be nil. It stands for the trials if the
// record is a summary's, which has none.
func SweepCautions(r *api.SweepRecord, winner *api.Trial) []Caution {
	byTest := func(t *api.Trial) bool { return t.Tested() && t.Validation == nil }
	if (r.GetWinner() > 0 || r.GetDecided() > 0) && (byTest(winner) || slices.ContainsFunc(r.GetTrials(), byTest)) {
		return chosenByTest(chosenTrials)
	}
	return nil
}

func chosenByTest(chosen ...string) []Caution {
	if len(chosen) == 0 {
		return nil
	}
	var words []string
	for _, what := range chosen {
		words = append(words, chosenWords[what])
	}
	figures := "its figures are"
	if !slices.Equal(chosen, []string{chosenBest}) {
		figures = "the test figures are"
	}
	return []Caution{{Kind: ChosenByTest, Chosen: chosen, Text: fmt.Sprintf(
		"The test examples chose %s, so %s optimistic. Let other examples choose: --set data.validation=0.1",
		strings.Join(words, " and "), figures)}}
}

// Remarks returns the paragraphs that end a result: the advice, which may be empty, and the
// cautions. Each begins with an empty line.
func Remarks(advice string, cautions []Caution) string {
	var all strings.Builder
	if advice != "" {
		all.WriteString("\n" + advice + "\n")
	}
	for _, c := range cautions {
		all.WriteString("\n" + c.Text + "\n")
	}
	return all.String()
}
