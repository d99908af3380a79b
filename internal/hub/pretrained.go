package hub

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/internal/zoo"
)

// This file exports a network as a folder that timm or Transformers loads as pretrained
// weights. The rest of the package writes its config.json, and reads the folder as it reads a published one.
//
// Both libraries give a network RGB images and take a softmax of its output. So the first layer
// takes over the conversion to grey or BGR, and the last one the thresholds, the temperature or the scales
// of numeric targets. A model with any other step that the libraries lack is refused.

// ExportedFolder is an export.
type ExportedFolder struct {
	Library string
	Files   map[string][]byte // by their names
	Notes   notice.List       // for the user

	Provenance Provenance // as in the metadata of the weights
}

const useONNX = "export it with `--with-preprocessing -o model.onnx`"

// Export returns a network's folder for one of hub.Libraries. For "" it chooses the library.
func Export(t *scoring.Network, library string) (*ExportedFolder, error) {
	m, notes, err := t.Exportable()
	if err != nil {
		return nil, err
	}
	library, inputNotes, err := LibraryFor(m, library)
	if err != nil {
		return nil, err
	}
	rule := m.Card.Rule()
	if m, err = m.WithDecoderInHead(); err != nil {
		return nil, err
	}
	model, _ := zoo.Find(m.Recipe.Model) // LibraryFor has found it
	d := Description{Names: model.Names, Classes: t.ClassNames(), Thresholds: m.Card.DecisionThresholds(), Input: inputOf(m.Card.Input)}
	d.Kind, d.Scales = m.Card.Kind(), m.Card.Scales
	if class := t.Positive(); class != nil {
		d.Decision = &Decision{Positive: *class, Threshold: 0.5} // the last layer includes any other
	}
	d.Mean, d.Std = inRGB(m.Card.Input, m.Card.Input.Mean), inRGB(m.Card.Input, m.Card.Input.Std)
	d.First, d.Last = ends(m, model.Names, library)
	f := &ExportedFolder{Library: library, Notes: slices.Concat(notes, m.UnmatchedSteps(titles[library]), m.Unmatched(titles[library]), inputNotes)}
	// No key of config.json prevents that: those versions choose the function by the number of outputs first.
	if library == Transformers && !d.Kind.Has(target.Probabilities) {
		f.Notes.Add(notice.Notef("unmatched_regression", "the pipeline of Transformers 5.15 and older turns a regression's values into probabilities").
			Advise(`call it with function_to_apply="none"`))
	}
	if f.Files, err = d.Files(library); err != nil {
		return nil, err
	}
	f.Provenance = provenanceOf(m.Digest, rule, f.Files)
	meta, err := f.Provenance.metadata()
	if err != nil {
		return nil, err
	}
	f.Files[WeightsFile], err = scoring.WeightsFile(tensorsFor(m, model.Names, library), meta)
	return f, err
}

var titles = map[string]string{Timm: "timm", Transformers: "Transformers"}

// LibrariesOf returns the libraries that have the network with a name.
func LibrariesOf(model string) []string {
	m, _ := zoo.Find(model) // no library has the others
	return librariesWith(m.Names)
}

func librariesWith(names zoo.Names) []string {
	return slices.DeleteFunc(slices.Clone(Libraries), func(library string) bool { return !has(library, names) })
}

func has(library string, names zoo.Names) bool {
	return library == Timm && names.Timm != "" || library == Transformers && names.Transformers != ""
}

// LibraryFor checks that the wanted library can load a model, or chooses one for "". The notes say
// how the library's preprocessing differs from the model's.
func LibraryFor(m *modelfile.Export, wanted string) (library string, notes notice.List, err error) {
	model, _ := zoo.Find(m.Recipe.Model) // no library has the others
	if library, err = choose(m, model.Names, wanted); err != nil {
		return "", nil, err
	}
	return library, differences(m, library), nil
}

// choose prefers the library that crops as the model does, which is usually that of its weights.
func choose(m *modelfile.Export, names zoo.Names, wanted string) (string, error) {
	able := librariesWith(names)
	switch {
	case len(able) == 0:
		var models []string
		for _, model := range zoo.All {
			if has(Timm, model.Names) || has(Transformers, model.Names) {
				models = append(models, model.Name)
			}
		}
		return "", fmt.Errorf("a folder for timm or Transformers needs one of their networks (%s), and this is %s: %s", strings.Join(models, ", "), m.Recipe.Model, useONNX)
	case wanted == Transformers && !has(wanted, names):
		return "", fmt.Errorf("%s is timm's network: leave out --format, because Transformers loads timm's folders too", m.Recipe.Model)
	case wanted != "" && !has(wanted, names):
		return "", fmt.Errorf("only Transformers has %s with this classifier: leave out --format", m.Recipe.Model)
	case wanted != "":
		able = []string{wanted}
	}
	in, first := m.Card.Input, able[0]
	able = slices.DeleteFunc(able, func(library string) bool { return lacks(library, in) != "" })
	if len(able) == 0 {
		return "", fmt.Errorf("the preprocessing of %s cannot %s, so it would give other answers: %s", titles[first], lacks(first, in), otherExport(in))
	}
	return able[max(0, slices.IndexFunc(able, func(library string) bool { return cropsAlike(library, in) }))], nil
}

// otherExport names an export that can have a model's preprocessing, or that leaves all of it to the user.
func otherExport(in card.Input) string {
	if in.Values.Intensity.Full || in.Channels != 1 && in.Channels != 3 {
		return "export the network alone with `-o model.onnx` or `-o model.safetensors`"
	}
	return useONNX + ", or the network alone with `-o model.safetensors`"
}
