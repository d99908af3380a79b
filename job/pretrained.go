package job

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/models/zoo"
)

// ParseOverrides is Parse without a file: it applies the overrides to a job that trains lenet-relu
// on digits. Published weights replace that model by their own.
func ParseOverrides(overrides ...string) (File, error) {
	f := Default()
	f.origin = &origin{filename: "command line", at: map[string]string{}}
	f.setModel("lenet-relu", nil)
	f.Data.Name, f.defaultModel = "digits", true
	return f.complete(overrides)
}

// NamesModel reports whether the job gives a model. A job with pretrained
// weights may leave it out.
func (f File) NamesModel() bool { return f.Model != "" && !f.defaultModel }

// Gives reports whether the file or an override sets a key, or a key below it.
func (f File) Gives(key string) bool { return f.origin != nil && f.given(key) }

// ResolvePretrained replaces Pretrained by the address of the model's pinned weights, as Parse
// does. An override of model.pretrained or model.weights replaces the other key of the file. If
// Pretrained stays, Check says why.
func (f *File) ResolvePretrained() {
	if !f.Pretrained {
		return
	}
	asked, named := f.Overridden("model.pretrained"), f.Overridden("model.weights")
	if f.Weights.From != "" && (named || !asked) {
		f.Pretrained = asked == named
		return
	}
	if !f.NamesModel() {
		f.setModel(zoo.DefaultPretrained, nil)
	}
	if m, _ := zoo.Find(f.Model); m.Pretrained != (zoo.Pin{}) {
		f.Weights.From, f.Weights.Loaded, f.Pretrained = m.Pretrained.Address(), Loaded{}, false
		f.published = true
	}
}

// checkPretrained returns what keeps ResolvePretrained from resolving f.
func (f File) checkPretrained() error {
	if f.ResolvePretrained(); !f.Pretrained {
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
	return fmt.Errorf("model %s has no pretrained weights: choose %s, or name weights with model.weights instead", clip(f.Model), alternatives(have))
}

// expectedInput returns Input, with a fit if weights that are not read yet may bring one.
func (f File) expectedInput() Input {
	if (f.Weights.From != "" || f.Pretrained) && f.Weights.Loaded == (Loaded{}) {
		f.Input.Fit = cmp.Or(f.Input.Fit, FitCrop)
	}
	return f.Input
}

// Adopt gives a job the model and the input that its weights were published with, such as
// "input.resize=224". Keys that the job sets keep their values. Adopt returns the settings that
// it took. Of these settings, only the normalisation counts as given afterwards: defaults must
// not replace it.
func (f *File) Adopt(model string, input []string) (taken []string, err error) {
	if !f.NamesModel() {
		f.setModel(model, nil)
		taken = append(taken, "model="+model)
	}
	f.published = true
	own := *f
	for _, setting := range input {
		key, value, _ := strings.Cut(setting, "=")
		switch {
		case slices.Contains([]string{"input.normalize", "input.mean", "input.std"}, key):
			if own.Input.Normalize != NormalizeAuto && (own.origin == nil || own.Gives("input.normalize")) {
				continue
			}
			f.origin = f.origin.override(key, f.At("model.weights"))
		case own.Gives(key), own.origin == nil && key == "input.resize" && own.Input.Height != 0:
			continue
		case key != "input.resize" && f.Input.Height == 0: // there is no size to fit photos to
			continue
		case key == "input.crop_pct" && !slices.Contains(input, "input.fit="+f.Input.Fit): // it belongs to another fit
			continue
		case key == "input.filter" && f.Input.Fit == "":
			continue
		}
		if err := f.override(key, value); err != nil {
			return nil, fmt.Errorf("%w; give %s yourself", err, key)
		}
		taken = append(taken, setting)
	}
	_, err = checkInput(f.expectedInput(), f.Augment)
	return taken, err
}
