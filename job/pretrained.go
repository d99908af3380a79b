package job

import (
	"cmp"
	"errors"
	"fmt"

	"convoy/internal/lists"
	"convoy/internal/zoo"
)

// ParseOverrides is Parse without a file: it applies the overrides to a job that trains lenet-relu
// on digits. Published weights replace that model by their own, and the user's own images by the model auto.
func ParseOverrides(overrides ...string) (File, error) {
	f := unread("command line")
	f.setModel("lenet-relu", nil)
	f.Data.Name = "digits"
	f.origin.example = true
	f.recognise()
	return f.complete(overrides)
}

// NamesModel reports whether the job gives a model. A job with pretrained
// weights may leave it out.
func (f File) NamesModel() bool {
	return f.Model != "" && (f.chosen("model.name") != OriginDefault || f.Gives("model.name") || f.Gives("model.layers"))
}

// published reports whether the weights came with their settings.
func (f File) published() bool { return f.Facts().Published != nil }

// checkPretrained returns the reason why model.pretrained cannot be replaced by pinned weights, or nil.
func (f File) checkPretrained() error {
	if f.Pretrained {
		f = f.withPinnedWeights()
	}
	if !f.Pretrained {
		return nil
	}
	if f.Weights.From != "" && f.Overridden("model.weights") == f.Overridden("model.pretrained") {
		return errors.New("model.pretrained and model.weights both name the weights to start from: leave out one of them")
	}
	var have []string
	for _, m := range zoo.All {
		if m.Pretrained != (zoo.Pin{}) {
			have = append(have, m.Name)
		}
	}
	return fmt.Errorf("model %s has no pretrained weights: choose %s, or name weights with model.weights instead", clip(f.Model), lists.Or(have))
}

// expectedInput returns Input, with a fit if weights that are not read yet may bring one.
func (f File) expectedInput() Input {
	if (f.Weights.From != "" || f.Pretrained) && f.Weights.Loaded == (Loaded{}) {
		f.Input.Fit = cmp.Or(f.Input.Fit, FitCrop)
	}
	return f.Input
}
