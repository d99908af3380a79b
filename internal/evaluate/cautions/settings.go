package cautions

import (
	"slices"

	"convoy/api"
	"convoy/internal/job/coding"
	"convoy/internal/notice"
	"convoy/job"
)

// These are the kinds of cautions about settings, often defaults, that may have harmed a result.
const (
	Cropped    = "cropped"     // the result is weak, and the network saw only the middle of long images
	Downscaled = "downscaled"  // the network has learned nothing, and saw fewer pixels than the images have
	WorseStage = "worse_stage" // the model was better at the end of an earlier stage
	Mirrored   = "mirrored"    // the network, which saw mirror images, does not tell its classes apart
)

// harms returns the cautions about a job's settings, if e has scored its last state on examples that it held out.
func (e Evaluated) harms() []Caution {
	s := e.Job
	finished := s.GetPhase() == api.Phase_PHASE_FINISHED // an unfinished stage says little
	heldOut := !e.Foreign && (e.Split == TestSplit || e.Split == ValidationSplit)
	if !finished || !heldOut || !e.isLast() {
		return nil
	}
	later := e.worseStage(s.Course)
	if later == nil {
		later = e.mirrored(s.Course)
	}
	return slices.Concat(e.cropped(s), e.downscaled(s), later)
}

// A result below goodScore has room for the gain from whole images.
const goodScore = 0.95

func (e Evaluated) cropped(s *api.JobStatus) []Caution {
	lost := coding.CropLossInJob(e.Recipe, s.GetAspectRatios)
	score, _ := e.Scores.Metric(e.Scores.Kind().Score())
	if balanced, measured := e.Scores.Metric(job.MetricBalancedAccuracy); measured { // defects are often rare
		score = min(score, balanced)
	}
	if lost == (coding.CropLoss{}) || score >= goodScore {
		return nil
	}
	return []Caution{Caution{CroppedImages: lost.Photos, CroppedLength: lost.Length}.saying(
		notice.Cautionf(Cropped, "The centre crop %s.", lost).Advise("If their ends matter, train with `%s`.", coding.CropFlags(e.Recipe.Input)))}
}

func (e Evaluated) downscaled(s *api.JobStatus) []Caution {
	if !s.GetCopies().GetDownscaled() || e.critic().answers(e) == nil {
		return nil
	}
	height, width := e.Recipe.Input.Resized(e.Recipe.Data)
	return []Caution{Caution{}.saying(notice.Cautionf(Downscaled, "The images were reduced to %d×%d pixels, which can erase small marks.", height, width).
		Advise("If those matter, train with a larger input, such as `--resize %d`, or cut the images into tiles.", 2*max(height, width)))}
}

func (e Evaluated) stopMirroring() string {
	remedy := "train with `--set augment.flip=false`."
	if !e.Recipe.Augment.Flip {
		remedy = "remove horizontal_flip from augment.transforms."
	}
	return "If left and right matter, as for " + e.critic().handed + ", " + remedy
}

// poorTuning is a score that fine-tuning exceeds on most sets.
const poorTuning = 0.8

// mirrored is for a job that was never evaluated without mirroring, so that the harm is only possible.
func (e Evaluated) mirrored(c *api.Course) []Caution {
	r := e.Recipe
	flips := r.Augment.Mirrors()
	if n := len(r.Stages); n > 0 {
		flips = r.Stages[n-1].Augmentation(r.Augment).Mirrors()
	}
	if !flips || c.GetLast() == nil || c.Staged != nil {
		return nil
	}
	guesses := e.critic().answers(e) != nil && !e.imbalanced()
	if tunedBadly := len(r.Stages) > 1 && c.Last.Score < poorTuning; !guesses && !tunedBadly {
		return nil
	}
	share := "some"
	if r.Augment.Flip {
		share = "half"
	}
	return []Caution{Caution{}.saying(notice.Cautionf(Mirrored, "The training mirrored %s of the images.", share).Advise("%s", e.stopMirroring()))}
}
