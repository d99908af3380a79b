package job

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/nn/zoo"
)

// ParseOverrides is Parse without a file: it applies the overrides to a job that trains lenet-relu
// on digits. Published weights replace that model by their own.
func ParseOverrides(overrides ...string) (File, error) {
	f := unread("command line")
	f.setModel("lenet-relu", nil)
	f.Data.Name = "digits"
	f.claim(OriginDefault, "model.name", "data.name")
	f.recognise()
	return f.complete(overrides)
}

// NamesModel reports whether the job gives a model. A job with pretrained
// weights may leave it out.
func (f File) NamesModel() bool {
	return f.Model != "" && (f.chosen("model.name") != OriginDefault || f.Gives("model.name") || f.Gives("model.layers"))
}

// published reports whether the weights came with their settings.
func (f File) published() bool { return f.origin != nil && f.origin.published != nil }

// publish records the input that the job's weights were published with, and chooses their model
// if the job names none.
func (f *File) publish(model string, input []string) {
	f.origin = f.origin.clone()
	f.origin.published = append([]string{}, input...)
	if !f.NamesModel() {
		f.claim(OriginWeights, "model.name")
		f.setModel(model, nil)
	}
}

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
	f.publish(zoo.DefaultPretrained, nil)
	if m, _ := zoo.Find(f.Model); m.Pretrained != (zoo.Pin{}) {
		f.claim(OriginModel, "model.weights")
		f.Weights.From, f.Weights.Loaded, f.Pretrained = m.Pretrained.Address(), Loaded{}, false
	}
}

// checkPretrained returns what keeps ResolvePretrained from resolving f.
func (f File) checkPretrained() error {
	f.ResolvePretrained()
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
	return fmt.Errorf("model %s has no pretrained weights: choose %s, or name weights with model.weights instead", clip(f.Model), alternatives(have))
}

// expectedInput returns Input, with a fit if weights that are not read yet may bring one.
func (f File) expectedInput() Input {
	if (f.Weights.From != "" || f.Pretrained) && f.Weights.Loaded == (Loaded{}) {
		f.Input.Fit = cmp.Or(f.Input.Fit, FitCrop)
	}
	return f.Input
}

// normalizeKeys are the keys with which weights state their normalisation.
var normalizeKeys = []string{"input.normalize", "input.mean", "input.std"}

// Adopt gives a job the model and the input that its weights were published with, such as
// "input.resize=224". Keys that the job sets keep their values. Adopt returns the settings that
// it took.
func (f *File) Adopt(model string, input []string) (taken []string, err error) {
	if !f.NamesModel() {
		taken = append(taken, "model="+model)
	}
	own := *f
	f.publish(model, input)
	more, err := f.takeInput(own, input)
	return append(taken, more...), err
}

// Inherit is Adopt for weights that Convoy has trained with the recipe r. It leaves the
// normalisation to weights.Load, which knows the channels of the images.
func (f *File) Inherit(r Recipe) (taken []string, err error) {
	own := *f
	f.origin = f.origin.clone()
	f.origin.inherited = &r
	if !f.NamesModel() {
		f.claim(OriginWeights, "model.name", "model.layers")
		f.setModel(r.Model, r.Layers)
		f.inheritModule()
		taken = append(taken, "model="+r.Model)
	}
	more, err := f.takeInput(own, r.geometry())
	return append(taken, more...), err
}

// geometry returns the settings by which a recipe brings images to its network's size.
func (r Recipe) geometry() (settings []string) {
	f := File{Input: r.Input}
	if r.Input.Fit != "" { // the size may be that of an imported set
		f.Input.Height, f.Input.Width = r.Input.Resized(r.Data)
	}
	for name := range strings.FieldsSeq("resize fit crop_pct crop_rounding filter pad") {
		if k := lookup("input." + name); k.get(&f) != k.get(&File{}) {
			settings = append(settings, k.path+"="+k.written(&f))
		}
	}
	return settings
}

// takeInput applies those settings that the job own leaves open, and returns them.
func (f *File) takeInput(own File, input []string) (taken []string, err error) {
	for _, setting := range input {
		key, _, _ := strings.Cut(setting, "=")
		switch {
		case slices.Contains(normalizeKeys, key):
			if own.Input.Normalize != NormalizeAuto && (own.origin == nil || own.Origin("input.normalize").rank() >= OriginWeights.rank()) {
				continue
			}
		case own.Gives(key), key == "input.resize" && own.Input.Height != 0 && own.chosen(key) == "": // a program has set it
			continue
		case key != "input.resize" && key != "input.pad" && f.Input.Height == 0: // there is no size to fit photos to
			continue
		case key == "input.crop_pct" && !slices.Contains(input, "input.fit="+f.Input.Fit): // it belongs to another fit
			continue
		case key == "input.filter" && f.Input.Fit == "":
			continue
		}
		if err := f.Choose(OriginWeights, setting); err != nil {
			return nil, fmt.Errorf("%w; give %s yourself", err, key)
		}
		taken = append(taken, setting)
	}
	_, err = checkInput(f.expectedInput(), f.Augment)
	return taken, err
}
