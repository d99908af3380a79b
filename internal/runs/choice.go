package runs

import (
	"fmt"
	"math"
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
	// Trainings are the ways to fine-tune the chosen network that were tried.
	Trainings []TrainingJSON `json:"trainings,omitempty"`
	// InputMayBeTooSmall says that the chosen candidate has learned little, and that the images have more detail.
	InputMayBeTooSmall bool `json:"input_may_be_too_small,omitempty"`
}

// TrainingJSON is a way to fine-tune a network that was tried on a sample of the training images.
type TrainingJSON struct {
	Training string `json:"fine_tuning"` // such as "all layers, flips"
	// Score is measured on ScoredImages held-out training images. It is missing if it is undefined.
	Score        *float64 `json:"score,omitempty"`
	ScoredImages int      `json:"scored_images"`
	Chosen       bool     `json:"is_chosen"`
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
	return &ModelChoiceJSON{
		Effort: int(c.Effort), Metric: c.Metric, Reason: c.Reason, InputMayBeTooSmall: c.InputMayBeTooSmall,
		Candidates: lists.Map(c.Candidates, func(k *api.Candidate) CandidateJSON {
			return CandidateJSON{
				Model: k.Model, FromScratch: !k.Pretrained, Chosen: k.Chosen, Excluded: k.Excluded, Height: int(k.Height), Width: int(k.Width),
				Score: definedScore(k.Score, k.ScoredImages), ScoredImages: int(k.ScoredImages), MACs: k.Macs, RelativeCost: float64(k.Macs) / float64(cheapest),
			}
		}),
		Trainings: lists.Map(c.Trainings, func(t *api.TrainingTrial) TrainingJSON {
			return TrainingJSON{Training: t.Training, Score: definedScore(t.Score, t.ScoredImages), ScoredImages: int(t.ScoredImages), Chosen: t.Chosen}
		}),
	}
}

// definedScore returns nil unless a score is finite, and was measured on some images.
func definedScore(score float64, images uint32) *float64 {
	if images == 0 || math.IsNaN(score) || math.IsInf(score, 0) {
		return nil
	}
	return &score
}

// ModelChoiceIn returns the choice of a job's network, or nil if its model was not auto.
func ModelChoiceIn(s *api.JobStatus) *ModelChoiceJSON {
	return ModelChoiceOf(s.GetCopies().GetModelChoice())
}

func (k CandidateJSON) title() string {
	return printable.Text(k.Model) + text.If(k.FromScratch, " (from scratch)")
}

func (k CandidateJSON) input() string { return fmt.Sprintf("%d×%d", k.Height, k.Width) }

// Tables returns the table of the candidates and that of the trainings. Each has the headings, and a row for each
// trial with a score. A table without such a row is left out.
func (c *ModelChoiceJSON) Tables() [][][]string {
	metric := target.MetricNamed(c.Metric)
	candidates := [][]string{{"Candidate", "Input", "CV " + printable.Text(metric.Words), "Images", "Prediction cost", ""}}
	for _, k := range c.Candidates {
		if k.Score != nil {
			cost := fmt.Sprintf("%.1f×", k.RelativeCost)
			candidates = append(candidates, []string{k.title(), k.input(), metric.Format(*k.Score), fmt.Sprint(k.ScoredImages), cost, text.If(k.Chosen, "chosen")})
		}
	}
	trainings := [][]string{{"Training", "Held-out " + printable.Text(metric.Words), "Images", ""}}
	for _, t := range c.Trainings {
		if t.Score != nil {
			trainings = append(trainings, []string{printable.Text(t.Training), metric.Format(*t.Score), fmt.Sprint(t.ScoredImages), text.If(t.Chosen, "chosen")})
		}
	}
	return lists.Where([][][]string{candidates, trainings}, func(rows [][]string) bool { return len(rows) > 1 })
}

// Winner names the chosen network and its input.
func (c *ModelChoiceJSON) Winner() string {
	k := lists.Find(c.Candidates, func(k CandidateJSON) bool { return k.Chosen })
	return fmt.Sprintf("%s at %s pixels", k.title(), k.input())
}

// Sentences say why the winner was chosen, why other candidates could not be, whether the input may be too small, and
// why the chosen training need not have the highest score.
func (c *ModelChoiceJSON) Sentences() []string {
	all := []string{fmt.Sprintf("The network is %s, because %s.", c.Winner(), printable.Text(c.Reason))}
	for _, k := range c.Candidates {
		if k.Excluded != "" {
			all = append(all, fmt.Sprintf("%s is left out, because %s.", k.title(), strings.TrimSuffix(printable.Text(k.Excluded), ".")))
		}
	}
	if c.InputMayBeTooSmall {
		all = append(all, "It has learned little, and its input may be too small for the details that matter: try a larger --resize.")
	}
	if len(c.Trainings) > 1 {
		all = append(all, "The training keeps each default unless the trial without it is better by more than chance.")
	}
	return all
}
