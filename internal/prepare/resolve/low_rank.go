package resolve

import (
	"fmt"
	"slices"

	"convoy/gradient"
	"convoy/internal/cluster/steptime"
	"convoy/internal/notice"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/job"
)

// This file checks the job key low_rank against the built network, and tells the user what it saves.

// checkLowRank returns an error if the job has a rank that sketches no layer in any training stage. layout is
// that of the recipe's network.
func checkLowRank(f job.File, r job.Recipe, layout []gradient.Tensor) error {
	if r.LowRank == 0 {
		return nil
	}
	maxRank := gradient.MaxRank(layoutOfWidestStage(r, layout))
	switch {
	case r.LowRank <= maxRank:
		return nil
	case maxRank > 0:
		return f.Errorf("low_rank", "low_rank %d is too large for every trained layer, because a sketch must at least halve a gradient: the largest usable rank is %d, so give a lower one, such as %d",
			r.LowRank, maxRank, min(job.RecommendedLowRank, max(1, maxRank/4)))
	case gradient.MaxRank(withoutFreezing(layout)) > 0:
		return f.Errorf("low_rank", "low_rank %d applies to no layer, because all wide layers are frozen and the head always sends its full gradient: "+
			"leave out low_rank, or train more layers with model.freeze or stages", r.LowRank)
	}
	return f.Errorf("low_rank", "low_rank %d applies to no layer, because this network has no linear layer or wide, ungrouped convolution before its head: leave out low_rank", r.LowRank)
}

// layoutOfWidestStage returns the tensors of the training stage that allows the largest rank. Of several such
// stages it takes the last. The recipe's stages must have been checked against the layout.
func layoutOfWidestStage(r job.Recipe, layout []gradient.Tensor) (widest []gradient.Tensor) {
	for _, stage := range steptime.TrainingStages(r) {
		if trained, err := stage.Layout(layout); err == nil && gradient.MaxRank(trained) >= gradient.MaxRank(widest) {
			widest = trained
		}
	}
	return widest
}

func withoutFreezing(layout []gradient.Tensor) []gradient.Tensor {
	layout = slices.Clone(layout)
	for i := range layout {
		layout[i].Frozen = false
	}
	return layout
}

// lowRankNotes says how many layers the job sketches, and how much smaller that makes its gradient. It also
// confirms a typed rank of 0. The job must be completely resolved.
func (r Resolution) lowRankNotes() notice.List {
	switch {
	case r.Recipe.LowRank == 0 && r.File.Gives("low_rank"):
		return notice.List{notice.Notef("low_rank", "low_rank 0: all layers send their full gradients")}
	case r.Recipe.LowRank == 0:
		return nil
	}
	layout, full := layoutOfWidestStage(r.Recipe, r.Net.Layout()), r.Recipe
	full.LowRank = 0
	size := func(recipe job.Recipe) int64 {
		return int64(recipe.Form(layout).Len(recipe.Batch)) * int64(steptime.WireBytesPerFloat(recipe.BFloat16()))
	}
	sketchedBytes, fullBytes := size(r.Recipe), size(full)
	note := notice.Notef("low_rank", "low_rank %d sketches %s, so a step's gradient has %s instead of %s",
		r.Recipe.LowRank, text.NumberOf(len(r.Recipe.Form(layout).Sketches), "layer"), host.Bytes(sketchedBytes), host.Bytes(fullBytes))
	if sketchedBytes >= fullBytes { // without sketches, large linear layers send their factors, which can be smaller
		return notice.List{note.Advise("lower the rank, or leave out low_rank")}
	}
	note.Text += fmt.Sprintf(", %.1f times fewer bytes", float64(fullBytes)/float64(sketchedBytes))
	return notice.List{note}
}
