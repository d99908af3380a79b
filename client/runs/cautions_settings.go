package runs

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/api"
	"convoy/api/apitext"
	"convoy/gradient"
	"convoy/internal/text"
	"convoy/job"
	"convoy/job/crop"
)

// These are the kinds of cautions about settings, often defaults, that may have harmed a result.
const (
	Cropped    = "cropped"     // the result is weak, and the network saw only the middle of long images
	WorseStage = "worse_stage" // the model was better at the end of an earlier stage
	Mirrored   = "mirrored"    // the network, which saw mirror images, does not tell its classes apart
)

// harms returns the cautions about the settings of a job whose last evaluation is e.
func (e Evaluated) harms(s *api.JobStatus) []Caution {
	if s.Phase != api.Phase_PHASE_FINISHED { // an unfinished stage says little
		return nil
	}
	later := e.worseStage(s.Course.GetStaged(), s.Course.GetLast())
	if later == nil {
		later = e.mirrored(s.Course)
	}
	return append(e.cropped(s), later...)
}

// A result below goodScore has room for the gain from whole images.
const goodScore = 0.95

func (e Evaluated) cropped(s *api.JobStatus) []Caution {
	lost := crop.InJob(e.Recipe, s.GetAspectRatios)
	score, _ := e.Scores.Metric(e.Scores.Leading())
	if balanced, measured := e.Scores.Metric(job.MetricBalancedAccuracy); measured { // defects are often rare
		score = min(score, balanced)
	}
	if lost == (crop.Loss{}) || score >= goodScore {
		return nil
	}
	return []Caution{{Kind: Cropped, CroppedImages: lost.Photos, CroppedLength: lost.Length, Text: fmt.Sprintf(
		"The centre crop %s. If their ends matter, train with `%s`.", lost, crop.Flags(e.Recipe.Input))}}
}

const stopMirroring = "If left and right matter, as for arrows or letters, train with `--set augment.flip=false`."

// A stage is worse if it lowers the evaluation's score by leastFall. Any augmentation lowers the training
// accuracy, so that counts only leastConfusion below what the earlier stage reached on unseen images.
const leastFall, leastConfusion = 0.01, 0.1

// worseStage compares a job's last epoch with the end of an earlier stage.
func (e Evaluated) worseStage(before, last *api.EpochSummary) []Caution {
	r := e.Recipe
	if before == nil || last == nil || int(max(before.Stage, last.Stage)) >= len(r.Stages) {
		return nil
	}
	earlier, augment := r.Stages[before.Stage], r.Stages[last.Stage].Augmentation(r.Augment)
	mirrors, evaluated := augment.Flip && !earlier.Augmentation(r.Augment).Flip, cmp.Or(r.Data.Val, r.Data.Test)
	fall := func(figure string, from, to float64) string {
		return fmt.Sprintf("the %s fell from %s after epoch %d to %s. ", figure, text.Percent(from), before.Epoch, text.Percent(to))
	}
	c := Caution{Kind: WorseStage, BetterEpoch: int(before.Epoch), Text: fmt.Sprintf("Stage %d", last.Stage+1) + text.If(mirrors, ", which mirrors images,")}
	switch {
	case falls(before.Score, last.Score, evaluated, leastFall):
		split := cmp.Or(text.If(r.Data.Val > 0, "validation "), "test ")
		c.Text += " made the model worse: " + fall(split+apitext.Words(e.Scores.Leading()), before.Score, last.Score)
	case mirrors && !augment.Mixes() && !falls(last.Score, before.Score, evaluated, 0) &&
		falls(min(before.TrainAccuracy, before.Score), last.TrainAccuracy, r.Data.Train, leastConfusion):
		c.Text += " seems to confuse the classes: " + fall("training accuracy", before.TrainAccuracy, last.TrainAccuracy)
	default:
		return nil
	}
	c.Text += cmp.Or(text.If(mirrors, stopMirroring+" Otherwise try"), "Try") + " a lower --lr"
	c.Text += text.If(slices.Contains(earlier.Freeze, gradient.Backbone), ", or `--freeze backbone`") + "."
	return []Caution{c}
}

// falls reports whether a share of n examples has fallen by more than least, and than chance explains.
func falls(from, to float64, n int, least float64) bool {
	variance := (float64(from*(1-from)) + float64(to*(1-to))) / float64(n)
	return from-to > max(least, oneSided*math.Sqrt(variance))
}

// poorTuning is a score that fine-tuning exceeds on most sets.
const poorTuning = 0.8

// mirrored is for a job that was never evaluated without mirroring, so that the harm is only possible.
func (e Evaluated) mirrored(c *api.Course) []Caution {
	r := e.Recipe
	flips := r.Augment.Flip
	if n := len(r.Stages); n > 0 {
		flips = r.Stages[n-1].Augmentation(r.Augment).Flip
	}
	if !flips || c.GetLast() == nil || c.Staged != nil {
		return nil
	}
	guesses := e.answers() != nil && !e.Scores.Measured.Unequal()
	if tunedBadly := len(r.Stages) > 1 && c.Last.Score < poorTuning; !guesses && !tunedBadly {
		return nil
	}
	return []Caution{{Kind: Mirrored, Text: "The training mirrored half of the images. " + stopMirroring}}
}
