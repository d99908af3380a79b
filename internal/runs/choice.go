package runs

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// ModelChoiceJSON says how the network of a job with the model auto was chosen.
type ModelChoiceJSON struct {
	Effort     int             `json:"effort"`
	Metric     string          `json:"metric"` // of the candidates' scores
	Candidates []CandidateJSON `json:"candidates"`
	Reason     string          `json:"reason"` // why the chosen candidate has won
}

// CandidateJSON is a network that the model auto has considered.
type CandidateJSON struct {
	Model       string `json:"model"`        // fast for the network from scratch
	FromScratch bool   `json:"from_scratch"` // it has no pretrained weights
	Chosen      bool   `json:"is_chosen"`
	Excluded    string `json:"excluded,omitempty"` // why it could not be chosen; it then has no further fields
	Height      int    `json:"height,omitempty"`   // of its input
	Width       int    `json:"width,omitempty"`
	// Score is cross-validated on ScoredImages of the training images. It is missing if there was no comparison.
	Score        *float64 `json:"score,omitempty"`
	ScoredImages int      `json:"scored_images,omitempty"`
	MACs         uint64   `json:"macs,omitempty"`          // the multiply-adds to predict one image
	RelativeCost float64  `json:"relative_cost,omitempty"` // MACs ÷ those of the cheapest candidate
}

// ModelChoiceOf returns nil for nil.
func ModelChoiceOf(c *api.ModelChoice) *ModelChoiceJSON {
	if c == nil {
		return nil
	}
	cheapest := uint64(math.MaxUint64)
	for _, k := range c.Candidates {
		if k.Macs > 0 {
			cheapest = min(cheapest, k.Macs)
		}
	}
	return &ModelChoiceJSON{Effort: int(c.Effort), Metric: c.Metric, Reason: c.Reason, Candidates: lists.Map(c.Candidates, func(k *api.Candidate) CandidateJSON {
		j := CandidateJSON{
			Model: k.Model, FromScratch: !k.Pretrained, Chosen: k.Chosen, Excluded: k.Excluded, Height: int(k.Height), Width: int(k.Width),
			ScoredImages: int(k.ScoredImages), MACs: k.Macs, RelativeCost: float64(k.Macs) / float64(cheapest),
		}
		if k.ScoredImages > 0 && !math.IsNaN(k.Score) && !math.IsInf(k.Score, 0) {
			j.Score = &k.Score
		}
		return j
	})}
}

// ModelChoiceIn returns the choice of a job's network, or nil if its model was not auto.
func ModelChoiceIn(s *api.JobStatus) *ModelChoiceJSON {
	return ModelChoiceOf(s.GetCopies().GetModelChoice())
}

func (k CandidateJSON) title() string {
	return printable.Text(k.Model) + text.If(k.FromScratch, " (from scratch)")
}

func (k CandidateJSON) input() string { return fmt.Sprintf("%d×%d", k.Height, k.Width) }

// Table returns the headings and a row for each candidate that has a score. It returns nil if none has one.
func (c *ModelChoiceJSON) Table() (rows [][]string) {
	metric := target.MetricNamed(c.Metric)
	for _, k := range c.Candidates {
		if k.Score != nil {
			cost := fmt.Sprintf("%.1f×", k.RelativeCost)
			rows = append(rows, []string{k.title(), k.input(), metric.Format(*k.Score), fmt.Sprint(k.ScoredImages), cost, text.If(k.Chosen, "chosen")})
		}
	}
	if rows == nil {
		return nil
	}
	return slices.Insert(rows, 0, []string{"Candidate", "Input", "CV " + printable.Text(metric.Words), "Images", "Prediction cost", ""})
}

// Winner names the chosen network and its input.
func (c *ModelChoiceJSON) Winner() string {
	k := lists.Find(c.Candidates, func(k CandidateJSON) bool { return k.Chosen })
	return fmt.Sprintf("%s at %s pixels", k.title(), k.input())
}

// Sentences say why the winner was chosen, and why other candidates could not be.
func (c *ModelChoiceJSON) Sentences() []string {
	all := []string{fmt.Sprintf("The network is %s, because %s.", c.Winner(), printable.Text(c.Reason))}
	for _, k := range c.Candidates {
		if k.Excluded != "" {
			all = append(all, fmt.Sprintf("%s is left out, because %s.", k.title(), strings.TrimSuffix(printable.Text(k.Excluded), ".")))
		}
	}
	return all
}
