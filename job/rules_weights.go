package job

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/jobfacts"
)

// This file has the rules by which a job takes its network and its input from its weights, and the size of
// its stored photos from its teacher. They come first, because they decide how the images are read.

func hasFoundWeights(f *draft) bool { return f.facts.WeightsAt != "" }

// recordWeights names the weights in a way that does not depend on the working directory or on the date.
func (f *draft) recordWeights() {
	defer f.adjusted(f.File, lookup("model.weights"))
	f.Weights.From = f.facts.WeightsAt
}

func takesModule(f *draft) bool { return f.facts.Module != nil && !f.NamesModel() }

// takeModule chooses the layers of a converted network, which of them are frozen, and how the data is read.
// Untrained weights count as partial ones, by which the job file records that this is no fine-tuning.
func (f *draft) takeModule() {
	m := f.facts.Module
	f.change().module = &module{ModuleConfig: m.ModuleConfig}
	f.claim(OriginWeights, "model.name")
	if f.claim(OriginWeights, "model.layers") {
		f.setModel(Listed, f.facts.ModuleLayers)
	}
	if m.Name != "" {
		choose(f, OriginWeights, "name", &f.Name, m.Name)
	}
	if len(m.Freeze) > 0 {
		choose(f, OriginWeights, "model.freeze", &f.Weights.Freeze, m.Freeze)
	}
	if len(f.Weights.Freeze) > 0 && len(m.UpdateStatistics) > 0 {
		choose(f, OriginWeights, "model.update_statistics", &f.UpdateStatistics, m.UpdateStatistics)
	}
	if m.Exact {
		choose(f, OriginWeights, "data.outputs", &f.Data.Outputs, min(m.Classes, maxOutputs))
	}
	if m.Script && f.Data.Folds == 0 { // a script holds out nothing for thresholds
		choose(f, OriginWeights, "data.validation", &f.Data.Validation, ValidationAuto)
	}
	if !m.Pretrained {
		choose(f, OriginWeights, "model.weights_partial", &f.Weights.Partial, true)
	}
	f.fail(f.Weights.check())
}

func hasPublishedWeights(f *draft) bool { return f.facts.Published != nil }

// takePublished gives a job the model and the input that its weights were published with.
func (f *draft) takePublished() {
	own := f.File
	f.publish(f.facts.Published)
	f.takeInput(own, f.facts.Published.Input)
}

// publish records that the job's weights came with their settings, and chooses their model if the job names none.
func (f *draft) publish(p *jobfacts.Published) {
	f.change().facts.Published = p
	if !f.NamesModel() {
		f.claim(OriginWeights, "model.name")
		f.setModel(p.Model, nil)
	}
}

func followsRun(f *draft) bool { return f.facts.Run != nil && f.FollowsRun(*f.facts.Run) }

// takeRun is takePublished for weights that Convoy has trained. It leaves the normalisation to a later
// rule, because that depends on the channels of the images.
func (f *draft) takeRun() {
	own, r := f.File, f.facts.Run
	f.change().inherited = r
	if !f.NamesModel() {
		f.claim(OriginWeights, "model.name", "model.layers")
		f.setModel(r.Model, r.Layers)
		if hasNamedLayers(r.Layers) {
			f.change().module = &module{ModuleConfig: jobfacts.ModuleConfig{Pretrained: true}}
		}
	}
	f.takeInput(own, r.geometry())
}

// hasNamedLayers reports whether a run's layers are treated as a pretrained module, which is where named
// layers usually come from. Layers with numbers keep their released defaults.
func hasNamedLayers(layers []Layer) bool {
	if len(layers) == 0 {
		return false
	}
	first, err := layers[0].spec()
	return err == nil && first.Name != ""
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

// normalizeKeys are the keys with which weights state their normalisation.
var normalizeKeys = []string{"input.normalize", "input.mean", "input.std"}

// takeInput applies settings such as input.resize=224, except those on which the job had already decided. own is
// the job as it was before it took the model of its weights.
func (f *draft) takeInput(own File, input []string) {
	for _, setting := range input {
		key, value, _ := strings.Cut(setting, "=")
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
		if err := f.chooseSetting(OriginWeights, key, value); err != nil {
			f.fail(fmt.Errorf("%w; give %s yourself", err, key))
			return
		}
		f.taken = append(f.taken, setting)
	}
	_, err := checkInput(f.expectedInput(), f.Augment)
	f.fail(err)
}

func hasFoundTeacher(f *draft) bool { return f.facts.Teacher != nil }

// recordTeacher names the teacher's file, and stores photos large enough for the teacher's input. The job file
// then has the size, so the set can be opened again without the teacher. A job that continues a run keeps its set.
func (f *draft) recordTeacher() {
	f.Teacher.From, f.Teacher.Loaded = f.facts.Teacher.From, f.facts.Teacher.Loaded
	side, replaced := f.facts.TeacherSide, f.Overridden("teacher.from") || f.Overridden("teacher")
	switch {
	case f.facts.Continues, f.Schedule.Start != Start{}, f.Overridden("data.side"):
	case f.Data.Side == 0 && (replaced || !f.Recorded()):
		choose(f, OriginData, "data.side", &f.Data.Side, side)
	case replaced: // the file has the side of another teacher
		defer f.adjusted(f.File, lookup("data.side"))
		f.Data.Side = side
	}
}
